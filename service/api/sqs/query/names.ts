// Where the query protocol differs from the JSON protocol, by the model of SQS (API version 2012-11-05). Its lists and
// maps are flattened: they have no element or parameter of their own, and each item has a name in the singular.

/** By the member's name in JSON. `*` stands for the operation. */
const ITEM_NAMES: ReadonlyMap<string, string> = new Map([
  ['Entries', '*RequestEntry'],
  ['Successful', '*ResultEntry'],
  ['Results', '*ResultEntry'],
  ['Failed', 'BatchResultErrorEntry'],
  ['queueUrls', 'QueueUrl'],
  ['tags', 'Tag'],
])

export const itemNameOf = (operation: string, member: string): string =>
  ITEM_NAMES.get(member)?.replace('*', operation) ?? member.replace(/s$/, '')

/** An entry of a map has this member, and `Value`. */
export const keyNameOf = (itemName: string): string => (itemName === 'Tag' ? 'Key' : 'Name')

/** Their responses have no element for a result, not even an empty one. */
export const WITHOUT_RESULT: ReadonlySet<string> = new Set([
  'ChangeMessageVisibility',
  'DeleteMessage',
  'DeleteQueue',
  'PurgeQueue',
  'SetQueueAttributes',
  'TagQueue',
  'UntagQueue',
])
