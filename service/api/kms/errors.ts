// The errors of the key management API. Clients see the codes as `KMS.0205`.

import { errorTable } from '../../http/failure.ts'
import { KeyError } from '../../keys/keys.ts'

export const KMS_ERROR = {
  unknownKey: 205,
  encryptionContext: 208,
  keyDisabled: 209,
  keyPendingDeletion: 210,
  defaultKey: 211,
  alias: 1101,
  description: 1103,
  aliasExists: 1104,
  tooManyKeys: 1105,
  pendingDays: 1401,
  keyInUse: 1403,
  notPendingDeletion: 1501,
  paging: 1601,
  dataKeyLength: 1901,
  plainText: 2101,
  plainTextDigest: 2103,
  cipherText: 2201,
  /** The vendor has none, so this is the code that instances use. */
  notSupported: 400800,
} as const

export const keyErrors = errorTable(KeyError, {
  disabled: [400, KMS_ERROR.keyDisabled],
  'too-many-keys': [400, KMS_ERROR.tooManyKeys],
  'default-key': [400, KMS_ERROR.defaultKey],
  'cipher-text': [400, KMS_ERROR.cipherText],
  'unknown-key': [400, KMS_ERROR.unknownKey],
  'alias-exists': [400, KMS_ERROR.aliasExists],
  'pending-deletion': [400, KMS_ERROR.keyPendingDeletion],
})
