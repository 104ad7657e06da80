// Subjects and mapping rules with the names that Kafka gives them. test/clients/tls.ts asks Kafka's own classes.

import { attribute, nameOf } from '../../../harness/certificates.ts'

const PRINTABLE = 19
const T61 = 20
const IA5 = 22
const UNIVERSAL = 28
const BMP = 30

const commonName = (value: string | Buffer, tag?: number) => nameOf([attribute('CN', value, tag)])
const all = ['CN', 'OU', 'O', 'STREET', 'L', 'ST', 'C', 'UID', 'DC'].map((keyword) => [attribute(keyword, 'ab')])

export const SUBJECT_CASES: readonly (readonly [name: Buffer, subject: string])[] = [
  [nameOf(...all), 'CN=ab,OU=ab,O=ab,STREET=ab,L=ab,ST=ab,C=ab,UID=ab,DC=ab'],
  [nameOf([attribute('CN', 'a'), attribute('OU', 'b')], [attribute('C', 'DE', PRINTABLE)]), 'CN=a+OU=b,C=DE'],
  [nameOf([attribute('EMAIL', 'a@b', IA5)]), '1.2.840.113549.1.9.1=#1603614062'],
  [nameOf([attribute('SERIALNUMBER', '12', PRINTABLE)]), '2.5.4.5=#13023132'],
  [commonName('a,OU=admin'), String.raw`CN=a\,OU\=admin`],
  [commonName('#a+b<c>d;e"f\\g#/'), String.raw`CN=\#a\+b\<c\>d\;e\"f\\g\#/`],
  [commonName('  a b  '), String.raw`CN=\ \ a b\ \ `],
  [commonName(' '), String.raw`CN=\ `],
  [commonName('a\0b'), String.raw`CN=a\00b`],
  [commonName('Jürgen 山田'), 'CN=Jürgen 山田'],
  [commonName('ab', T61), 'CN=ab'],
  [commonName(Buffer.from('0000004a', 'hex'), UNIVERSAL), 'CN=#1c040000004a'],
]

/** Java 17 reads these two string types as UTF-8, which garbles them and can give two subjects one name. */
export const LEGACY_STRING_CASES: typeof SUBJECT_CASES = [
  [commonName(Buffer.from('Jü', 'latin1'), T61), 'CN=Jü'],
  [commonName(Buffer.from('004a00fc', 'hex'), BMP), 'CN=Jü'],
]

const DUKE = 'CN=Duke,OU=Services,O=Example'

/** null: no rule matches. */
export const RULE_CASES: readonly (readonly [rules: string, subject: string, name: string | null])[] = [
  ['DEFAULT', DUKE, DUKE],
  ['RULE:^CN=(.*?),OU=Services.*$/$1/', DUKE, 'Duke'],
  ['RULE:^CN=(.*?),OU=(.*?),.*$/$1@$2/L', DUKE, 'duke@services'],
  ['RULE:^.*[Cc][Nn]=([a-zA-Z0-9.]*).*$/$1/U,DEFAULT', DUKE, 'DUKE'],
  ['RULE:CN=(.*),OU=Other/$1/ , DEFAULT', DUKE, DUKE],
  ['RULE:CN=Duke/x/', DUKE, null],
  [`RULE:(?i)cn=(?<name>[a-z]{2,8}),.*/\${name}/`, DUKE, 'Duke'],
  ['RULE:^CN=(.*?),.*$/$1$4-$12/', DUKE, 'Duke$4-Duke2'],
  [String.raw`RULE:^CN=(.*)\/(.*)$/$2\/\$$1/`, 'CN=a/b', 'b/$a'],
  ['RULE:(.*)/$1!/', 'CN=a', 'CN=a!!'],
  ['RULE:CN=(.*?)/$1/', 'CN=a', 'a'],
  ['RULE:CN=(x)?a/<$1>/', 'CN=a', '<>'],
  ['', DUKE, null],
]
