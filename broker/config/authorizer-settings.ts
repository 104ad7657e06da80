// Validates the authorizer's properties. Kafka's StandardAuthorizer is built in; Java classes cannot be loaded.

import { GROUP_PREFIX, GROUPS_CLAIM, GROUPS_CLAIM_OPTIONAL } from '../../protocol/acl.ts'

export const STANDARD_AUTHORIZER = 'org.apache.kafka.metadata.authorizer.StandardAuthorizer'

export function authorizerFault(className: string): string | null {
  if (className === '' || className === STANDARD_AUTHORIZER) return null
  return `Milena cannot load Java classes; the only authorizer is ${STANDARD_AUTHORIZER}`
}

/** Semicolons separate the principals, because distinguished names contain commas. */
export function parseSuperUsers(text: string): string[] {
  return text
    .split(';')
    .map((principal) => principal.trim())
    .filter((principal) => principal !== '')
}

/** Without an authorizer nothing reads the property, neither here nor in Kafka, and the node warns of that. */
export function superUsersFault(properties: Readonly<Record<string, string>>): string | null {
  if (!properties['authorizer.class.name']?.trim()) return null
  const text = properties['super.users'] ?? ''
  const isValid = parseSuperUsers(text).every((principal) => /^[^:]+:./.test(principal) && !/,\s*User:/.test(principal))
  const rule = 'Must be principals separated by semicolons, such as User:admin;User:broker'
  return isValid ? null : `Invalid value ${text.trim()} for configuration super.users: ${rule}`
}

export function* groupErrors(properties: Readonly<Record<string, string>>): Iterable<string> {
  // The settings of SASL take a listener's prefix, but single sign-on and the authorizer have no listener.
  for (const name of Object.keys(properties)) {
    const shared = [GROUPS_CLAIM, GROUPS_CLAIM_OPTIONAL].find((one) => name.endsWith(`.${one}`))
    if (name.startsWith('listener.name.') && shared !== undefined) {
      yield `${name}: all listeners share the claim, so set ${shared} without a prefix`
    }
  }
  // Without the claim, a group among the super users is left over from a plug-in of Kafka, and is ignored.
  const group = parseSuperUsers(properties['super.users'] ?? '').find((one) => one.startsWith(GROUP_PREFIX))
  if (group !== undefined && properties[GROUPS_CLAIM] !== undefined) {
    yield `super.users has ${group}, but only users can be super users; give the group its rights with ACLs`
  }
}
