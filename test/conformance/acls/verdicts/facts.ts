// Reduces a response to what authorization decides: the resources that it names, the error code of each, and the
// operations that it reports as authorized.

import { OPERATION } from '../../../../protocol/acl.ts'
import { errorName } from '../../../../protocol/error-codes.ts'
import { ZERO_UUID } from '../../../../protocol/wire.ts'

/** The subject is a path of resource names, or `-` for the whole response. */
export type Fact = readonly [outcome: string, subject: string]

export interface Reading {
  readonly nameOfId: (topicId: string) => string
  /** Every code that is no denial is reported as `allowed`. */
  readonly onlyDenials: boolean
}

type Struct = Readonly<Record<string, unknown>>

const NAME_FIELDS = ['name', 'topic', 'topicName', 'groupId', 'transactionalId', 'resourceName', 'key', 'principalName']
const CODE_FIELDS = ['errorCode', 'partitionErrorCode']
/** These report a second decision about the same resource. Only a denial in them is a fact. */
const FURTHER_CODE_FIELDS = { topicConfigErrorCode: 'configs', acknowledgeErrorCode: 'acknowledgements' }
const OPERATION_FIELDS = ['authorizedOperations', 'topicAuthorizedOperations', 'clusterAuthorizedOperations']
/** The lists whose elements have names, but are not resources. */
const DETAILS = ['configs', 'members', 'supportedFeatures', 'finalizedFeatures', 'nodes']
/** The fields that must be empty beside a denial. */
const CONTENTS = ['records', 'configs', 'members', 'activeProducers']

const isDenial = (outcome: string) => /^\w+_AUTHORIZATION_FAILED$/.test(outcome)
const isFilled = (value: unknown) => ((value as ArrayLike<unknown> | null | undefined)?.length ?? 0) > 0

export function factsOf(struct: Struct, reading: Reading, outer: readonly string[] = []): Fact[] {
  const name = nameOf(struct, reading)
  const path = name === undefined ? outer : [...outer, name]
  const subject = path.join('/') || '-'
  const facts = outcomesOf(struct, reading).map((outcome): Fact => [outcome, subject])
  for (const [field, value] of Object.entries(struct)) {
    if (!Array.isArray(value) || DETAILS.includes(field)) continue
    for (const item of value) if (typeof item === 'object') facts.push(...factsOf(item, reading, path))
  }
  if (name === undefined) return facts
  if (facts.length === 0) return [['listed', subject]]
  // The response must not tell a denied client which id belongs to a name.
  const showsBoth = hasId(struct) && NAME_FIELDS.some((field) => struct[field])
  return showsBoth && facts.some(([outcome]) => isDenial(outcome)) ? [...facts, ['shows the id', subject]] : facts
}

const hasId = ({ topicId = ZERO_UUID }: Struct) => topicId !== ZERO_UUID

function nameOf(struct: Struct, { nameOfId }: Reading): string | undefined {
  const field = NAME_FIELDS.find((one) => struct[one])
  if (field === undefined) return hasId(struct) ? nameOfId(String(struct['topicId'])) : undefined
  const type = { 4: 'broker:', 8: 'logger:' }[Number(struct['resourceType'])] ?? ''
  return `${type}${struct[field]}`
}

function outcomesOf(struct: Struct, { onlyDenials }: Reading): string[] {
  const outcomes = CODE_FIELDS.filter((field) => field in struct)
    .map((field) => errorName(Number(struct[field])))
    .map((code) => (onlyDenials && !isDenial(code) ? 'allowed' : code))
  if (outcomes.some(isDenial)) {
    for (const field of CONTENTS) if (isFilled(struct[field])) outcomes.push(`shows the ${field}`)
  }
  for (const [field, part] of Object.entries(FURTHER_CODE_FIELDS)) {
    if (struct[field] && isDenial(errorName(Number(struct[field])))) outcomes.push(`denies the ${part}`)
  }
  for (const field of OPERATION_FIELDS) {
    if (!struct[field]) continue
    const bits = Number(struct[field])
    for (const [operation, code] of Object.entries(OPERATION)) if (bits & (1 << code)) outcomes.push(`may ${operation}`)
  }
  return outcomes
}
