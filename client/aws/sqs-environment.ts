// The environment variables that point the SQS client of an AWS SDK at Milena.

/** Milena accepts any region, but an SDK insists on having one. */
const REGION = 'us-east-1'

export type SqsEnvironment = Readonly<
  Record<
    | 'AWS_ENDPOINT_URL_SQS'
    | 'AWS_ENDPOINT_URL_STS'
    | 'AWS_ACCESS_KEY_ID'
    | 'AWS_SECRET_ACCESS_KEY'
    | 'AWS_REGION'
    | 'AWS_DEFAULT_REGION',
    string
  >
>

export const sqsEnvironment = (serviceUrl: string, accessKey: string, secret: string): SqsEnvironment => ({
  AWS_ENDPOINT_URL_SQS: serviceUrl,
  AWS_ENDPOINT_URL_STS: serviceUrl,
  AWS_ACCESS_KEY_ID: accessKey,
  AWS_SECRET_ACCESS_KEY: secret,
  AWS_REGION: REGION,
  // boto3 reads only this one.
  AWS_DEFAULT_REGION: REGION,
})
