// Requests as huaweicloudsdkcore 3.1.219 (Python) and gophertelekomcloud v0.5.0 have signed them.

export const SIGNING_SECRET = 'example-secret'

interface SignedRequest {
  readonly client: string
  readonly method: string
  readonly target: string
  readonly headers: Readonly<Record<string, string>>
  readonly body: string
}

export const SIGNED_REQUESTS: readonly SignedRequest[] = [
  {
    client: 'huaweicloudsdkcore',
    method: 'GET',
    target: '/v2/p/queues/a%20b?Z=%C3%A9&max_msgs=3&tag=a%20b%2A&tag=z&time_wait=',
    headers: {
      'content-type': 'application/json',
      'x-project-id': 'p',
      'x-sdk-date': '20261226T035102Z',
      host: '127.0.0.1:9292',
      authorization: [
        'SDK-HMAC-SHA256 Access=EXAMPLEKEY',
        'SignedHeaders=content-type;host;x-project-id;x-sdk-date',
        'Signature=c1484ec5f55ffa5b8bb62d4936adc51ca3cd2371825e4825524c289feeb15191',
      ].join(', '),
    },
    body: '',
  },
  {
    client: 'huaweicloudsdkcore',
    method: 'POST',
    target: '/v2/p/queues',
    headers: {
      'content-type': 'application/json',
      'x-project-id': 'p',
      'x-sdk-date': '20261226T035102Z',
      host: '127.0.0.1:9292',
      authorization: [
        'SDK-HMAC-SHA256 Access=EXAMPLEKEY',
        'SignedHeaders=content-type;host;x-project-id;x-sdk-date',
        'Signature=650a1c2e108b69639fe9ed3f624ca2f6597750f2d98b092521a204414f780d13',
      ].join(', '),
    },
    body: '{"name":"é"}',
  },
  {
    body: '',
    client: 'gophertelekomcloud',
    headers: {
      authorization: [
        'SDK-HMAC-SHA256 Credential=EXAMPLEKEY/20261226///sdk_request',
        'SignedHeaders=host;user-agent;x-sdk-date',
        'Signature=56530982dc3d604357880358b03e35781eab3ef631e4c90efba82908d8b0f680',
      ].join(', '),
      host: '127.0.0.1:9292',
      'user-agent': 'two  spaces',
      'x-sdk-date': '20261226T035105Z',
    },
    method: 'GET',
    target: '/v1.0/p/queues/a%20b?tag=z&tag=a&max_msgs=3&Z=%C3%A9+x',
  },
  {
    body: '{"name":"é"}',
    client: 'gophertelekomcloud',
    headers: {
      authorization: [
        'SDK-HMAC-SHA256 Credential=EXAMPLEKEY/20261226/eu-de//sdk_request',
        'SignedHeaders=host;user-agent;x-sdk-date',
        'Signature=4da8e3627a2ad298c45823701e75030d005d2a519a1556c23ac6fea18f3aca1b',
      ].join(', '),
      host: '127.0.0.1:9292',
      'user-agent': 'two  spaces',
      'x-sdk-date': '20261226T035105Z',
    },
    method: 'POST',
    target: '/v1.0/p/queues',
  },
  {
    body: '',
    client: 'gophertelekomcloud',
    headers: {
      authorization: [
        'SDK-HMAC-SHA256 Credential=EXAMPLEKEY/20261226///sdk_request',
        'SignedHeaders=host;user-agent;x-sdk-date',
        'Signature=311e8a61ae44d9f12d80dcf5adf3d957901af0466643d28899c582f63cd2d4c0',
      ].join(', '),
      host: '127.0.0.1:9292',
      'user-agent': 'two  spaces',
      'x-sdk-date': '20261226T035105Z',
    },
    method: 'POST',
    target: '/v1.0/p/action?b=1+2&a=%2A',
  },
]
