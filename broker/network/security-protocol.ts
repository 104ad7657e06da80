// The security protocol of a listener: whether its bytes are encrypted, and how its clients authenticate.
// Source: SecurityProtocol.

/** `id` is the number in broker registrations. */
export const SECURITY_PROTOCOLS = {
  PLAINTEXT: { id: 0, usesTls: false, usesSasl: false },
  SSL: { id: 1, usesTls: true, usesSasl: false },
  SASL_PLAINTEXT: { id: 2, usesTls: false, usesSasl: true },
  SASL_SSL: { id: 3, usesTls: true, usesSasl: true },
} as const

export type SecurityProtocol = keyof typeof SECURITY_PROTOCOLS

export const isSecurityProtocol = (text: string): text is SecurityProtocol => Object.hasOwn(SECURITY_PROTOCOLS, text)
