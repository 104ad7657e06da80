import t from 'tap'
import {
  authorizationOf,
  formatTime,
  parseAuthorization,
  parseTime,
  sha256Hex,
  signatureOf,
} from '../../../client/aws/signature-v4.ts'

// The example key of AWS's documentation. The expected signatures are those that botocore computes.
const SECRET = 'wJalrXUtnFEMI/K7MDENG+bPxRfiCYEXAMPLEKEY'
const time = '20150830T123600Z'

function request(method: string, target: string, body: string, extra = {}) {
  const { pathname: path, searchParams: query, host } = new URL(target, 'http://example.amazonaws.com')
  const headers = Object.entries<string>({ 'x-amz-date': time, host, ...extra })
  return { method, path, query, headers, bodyHash: sha256Hex(body) }
}
const scope = (service: string) => ({ time, region: 'us-east-1', service })

t.test('an Authorization header is written and read as AWS does', async (t) => {
  const signature = '5fa00fa31553b73ebf1942676e86291e8372ff2a2260956d9b8aae1d763fbf31'
  const header = authorizationOf('AKIDEXAMPLE', SECRET, scope('service'), request('GET', '/', ''))
  const credential = 'Credential=AKIDEXAMPLE/20150830/us-east-1/service/aws4_request'
  t.equal(header, `AWS4-HMAC-SHA256 ${credential}, SignedHeaders=host;x-amz-date, Signature=${signature}`)
  t.strictSame(parseAuthorization(header), {
    accessKey: 'AKIDEXAMPLE',
    day: '20150830',
    region: 'us-east-1',
    service: 'service',
    signedHeaders: ['host', 'x-amz-date'],
    signature,
  })
  t.equal(parseAuthorization(header.slice(0, -1)), null)
})

t.test('the query is sorted, spaces in headers collapse, and the path is encoded twice except for S3', async (t) => {
  const extra = { 'x-amz-target': 'AmazonSQS.ListQueues', my: '  a   b ' }
  t.equal(
    signatureOf(SECRET, scope('sqs'), request('POST', '/a%20b/c.fifo?b=2&a-b=%2A&a=2&a=1', '{}', extra)),
    '1153995af21b5691a8c5aaccf9fb30b846c8406103061b4ef6454908b7076241',
  )
  t.equal(
    signatureOf(SECRET, scope('s3'), request('PUT', '/a%20b/c?uploads=', 'x')),
    '3a96ce198a56a4ee5944a600add963e9666af629a6ee82b87eda9c48ff5d992a',
  )
})

t.test('times have the basic format of ISO 8601', async (t) => {
  t.equal(formatTime(parseTime(time) + 999), time)
  t.strictSame(['', '20151330T123600Z', '2015-08-30T12:36:00Z'].map(parseTime), [Number.NaN, Number.NaN, Number.NaN])
})
