// The property names of librdkafka, which kcat and the Python and .NET clients use, as those of Kafka's Java client.
// Source: librdkafka's reference of properties.

/** `means` is the Java client's name. */
export const SYNONYMS = [
  { name: 'metadata.broker.list', means: 'bootstrap.servers' },
  { name: 'sasl.mechanisms', means: 'sasl.mechanism' },
  { name: 'sasl.oauthbearer.client.id', means: 'sasl.oauthbearer.client.credentials.client.id' },
  { name: 'sasl.oauthbearer.client.secret', means: 'sasl.oauthbearer.client.credentials.client.secret' },
  { name: 'ssl.ca.pem', means: 'ssl.truststore.certificates' },
  { name: 'ssl.ca.location', means: 'ssl.truststore.certificates' },
  { name: 'ssl.certificate.pem', means: 'ssl.keystore.certificate.chain' },
  { name: 'ssl.certificate.location', means: 'ssl.keystore.certificate.chain' },
  { name: 'ssl.key.pem', means: 'ssl.keystore.key' },
  { name: 'ssl.key.location', means: 'ssl.keystore.key' },
]

const OWN_NAMES = [...SYNONYMS.map(({ name }) => name), 'sasl.username', 'sasl.password']
const JAVA_NAMES = /^(sasl\.jaas\.config|ssl\.truststore\..*|config\.providers)$/

/** librdkafka's files are UTF-8 and have no escapes. A file that is written for both clients counts as Java's. */
export function isLibrdkafkaFile(text: string): boolean {
  const keys = text.split(/[\r\n]/).map((line) => /[\w.#!]+/.exec(line)?.[0] ?? '')
  return keys.some((key) => OWN_NAMES.includes(key)) && !keys.some((key) => JAVA_NAMES.test(key))
}

/** Warnings about TLS properties that would change what librdkafka trusts, and have no effect here. */
export function unsupportedTls(property: (key: string) => string | undefined): string[] {
  const warnings: string[] = []
  if (/^(false|f|0)$/i.test(property('enable.ssl.certificate.verification') ?? '')) {
    const advice = "name the broker's authority, or its self-signed certificate, in ssl.ca.location"
    warnings.push(`enable.ssl.certificate.verification is ignored, because certificates are always verified; ${advice}`)
  }
  if (property('ssl.crl.location')) warnings.push('ssl.crl.location is ignored: revocation lists are not checked')
  return warnings
}
