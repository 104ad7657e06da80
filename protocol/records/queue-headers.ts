// The record headers that queues act on, and their limits. Values are UTF-8 text. The console bundles this file, so it
// uses nothing of Node.js.

/** A label. A record may have several. */
export const LABEL_HEADER = 'dms.tag'
/** What the REST API accepts as a label. */
export const LABEL_PATTERN = /^[\w-]{1,64}$/
/** For one message, and for the rule of one group. */
export const MAX_LABELS = 3
/** The key by which a FIFO group orders the record. A record's own key orders nothing. */
export const KEY_HEADER = 'dms.key'
/** `high` or `low` (protocol/priorities.ts). A record without it is `normal`. */
export const PRIORITY_HEADER = 'dms.priority'
/** The message's id. A record without it has one that follows from its place in the log. */
export const ID_HEADER = 'dms.id'
/** Marks the first message with a de-duplication id (broker/delivery/deduplication/signed-id.ts). */
export const SIGNED_ID_HEADER = 'dms.deduplication.stamp'
/** On a message with a de-duplication id: a number in decimal that stands for the request which has stored it. */
export const REQUEST_TAG_HEADER = 'dms.deduplication.request'
/** The only queue group that gets the record. A dead letter that is sent back has it. */
export const ONLY_GROUP_HEADER = 'dms.only.group'
/** Why a dead letter's last delivery ended: rejected, failed or timeout; unknown after a change of leader. */
export const CAUSE_HEADER = 'dms.cause'
/** On a dead letter: the timestamp of its original. */
export const TIMESTAMP_HEADER = '__dlq.errors.timestamp'
/** On a dead letter or a result: how often its group had been reset (protocol/share-removals.ts). */
export const RESETS_HEADER = '__dlq.errors.resets'
/** On a dead letter whose original was deleted or unreadable, with the value `true`. */
export const CONTENT_LOST_HEADER = '__dlq.errors.content.lost'
/** On a message that has passed a dead letter queue: when it entered its first queue, in epoch milliseconds. */
export const SENT_AT_HEADER = 'dms.sent.at'

/** For `editHeaders`: those that describe one passage through the dead letters, and so are not copied to the next. */
export const DEAD_LETTER_HEADERS = [ONLY_GROUP_HEADER, CAUSE_HEADER, '__dlq.errors.'].map((name) =>
  new TextEncoder().encode(name),
)

/** For a record in an inlet: milliseconds from its append until it is released, in decimal. */
export const DELAY_HEADER = 'dms.delay.ms'
/** Instead of DELAY_HEADER: the time of release in milliseconds since the Unix epoch, in decimal. */
export const DELIVER_AT_HEADER = 'dms.deliver.at'
/** For a record in a FIFO queue's inlet: later messages of its key wait for it. */
export const ORDERED_HEADER = 'dms.delay.ordered'

const DAY_MS = 86_400_000
/** A leap year, so that the same date of the next year is always within reach. It does not fit into 32 bits. */
export const MAX_DELAY_MS = 366 * DAY_MS
/** For a retry or a postponement, whose delay is sent in 32 bits. */
export const MAX_RETRY_DELAY_MS = 7 * DAY_MS
