// DescribeConfigs (32): configs of topics, brokers and other resources, with where each value comes from.

import { array, bool, int8, int16, int32, request, response, string, versions } from '../../schema.ts'

const VERSIONS = versions(1, 4, { flexible: 4, oldest: 0 })

export const DescribeConfigsRequest = request('DescribeConfigs', 32, VERSIONS, {
  resources: array({
    resourceType: int8(),
    resourceName: string(),
    configurationKeys: array(string(), { nullable: true }),
  }),
  includeSynonyms: bool({ since: 1 }),
  includeDocumentation: bool({ since: 3 }),
})

export const DescribeConfigsResourceResult = {
  name: string(),
  value: string({ nullable: true }),
  readOnly: bool(),
  isDefault: bool({ until: 0 }),
  configSource: int8({ since: 1, default: -1 }),
  isSensitive: bool(),
  synonyms: array({ name: string(), value: string({ nullable: true }), source: int8() }, { since: 1 }),
  configType: int8({ since: 3 }),
  documentation: string({ since: 3, nullable: true }),
}

export const DescribeConfigsResult = {
  errorCode: int16(),
  errorMessage: string({ nullable: true }),
  resourceType: int8(),
  resourceName: string(),
  configs: array(DescribeConfigsResourceResult),
}

export const DescribeConfigsResponse = response('DescribeConfigs', 32, VERSIONS, {
  throttleTimeMs: int32(),
  results: array(DescribeConfigsResult),
})
