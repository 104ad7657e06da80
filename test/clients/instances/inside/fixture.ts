// One instance with SASL, for the checks of what is inside it.

import type { Admin, Kafka, KafkaConfig } from 'kafkajs'
import { connected, kafkaOf, PASSWORD } from '../kafka.ts'
import type { Api, Json } from '../service.ts'

export const ROOT_USER = 'root'
export const PARTITION_LIMIT = 60

export const ORDER = {
  name: 'inside',
  access_user: ROOT_USER,
  password: PASSWORD,
  kafka_security_protocol: 'SASL_PLAINTEXT',
  sasl_enabled_mechanisms: ['PLAIN', 'SCRAM-SHA-512'],
  partition_num: PARTITION_LIMIT,
}

/** The paths of `ok` and `fails` are below the instance; `v1.0:` or `v1:` in front chooses another version. */
export class Fixture {
  readonly api: Api
  readonly instance: Json

  constructor(api: Api, instance: Json) {
    this.api = api
    this.instance = instance
  }

  path(path: string): string {
    const [, version = 'v2', rest] = /^(?:(v[\d.]+):)?(.*)$/.exec(path)!
    return `/${version}/{p}/instances/${this.instance.instance_id}${rest}`
  }

  ok(method: string, path: string, body?: unknown): Promise<Json> {
    return this.api.ok(method, this.path(path), body)
  }

  fails(code: number, method: string, path: string, body?: unknown): Promise<string> {
    return this.api.fails(code, method, this.path(path), body)
  }

  kafka(username = ROOT_USER, password = PASSWORD, config: Partial<KafkaConfig> = {}): Kafka {
    return kafkaOf(this.instance, { sasl: { mechanism: 'plain', username, password }, ...config })
  }

  admin<Result>(use: (admin: Admin) => Promise<Result>): Promise<Result> {
    return connected(this.kafka().admin(), use)
  }

  async createUsers(...names: string[]): Promise<void> {
    await Promise.all(names.map((name) => this.ok('POST', '/users', { user_name: name, user_passwd: PASSWORD })))
  }

  async setPolicies(topic: string, byUser: Readonly<Record<string, string>>): Promise<void> {
    const policies = Object.entries(byUser).map(([user_name, access_policy]) => ({ user_name, access_policy }))
    await this.ok('POST', 'v1:/topics/accesspolicy', { topics: [{ name: topic, policies }] })
  }

  async topic(name: string, version = 'v2'): Promise<Json> {
    return (await this.ok('GET', `${version}:/topics`)).topics.find((topic: Json) => topic.id === name)
  }

  /** As a Kafka client sees them. */
  async topicConfigs(name: string, ...configNames: string[]): Promise<string[]> {
    const TOPIC = 2
    const request = { resources: [{ type: TOPIC, name, configNames }], includeSynonyms: false }
    const { resources } = await this.admin((admin) => admin.describeConfigs(request))
    return configNames.map(
      (key) => resources[0]!.configEntries.find((one) => one.configName === key)?.configValue ?? '',
    )
  }
}

/** The values of these members, in this order. */
export const pick = (value: Json, ...names: string[]): unknown[] => names.map((name) => value[name])
