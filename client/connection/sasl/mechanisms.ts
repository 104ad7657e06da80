// The SASL mechanisms with which a client can log in.

/** Those that a broker can enable. */
export const STANDARD_MECHANISMS = ['PLAIN', 'SCRAM-SHA-256', 'SCRAM-SHA-512', 'OAUTHBEARER'] as const
/** On the wire, AWS_MSK_IAM is OAUTHBEARER with a signed token. */
export const MECHANISMS = [...STANDARD_MECHANISMS, 'AWS_MSK_IAM'] as const

export const mechanismNamed = (name: string) => MECHANISMS.find((one) => one === name.toUpperCase())
