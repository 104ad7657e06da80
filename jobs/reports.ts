// What a job reports to its queue, as members of an acknowledgement: its result and its progress.

import { reasonOf } from './errors.ts'

/** The service's limits: in bytes of JSON, and in levels within a request. */
const MAX_RESULT_SIZE = 256 * 1024
const MAX_PROGRESS_SIZE = 1024
const MAX_DEPTH = 60
const MAX_ERROR_LENGTH = 300

/** Never throws, because a function may return anything by accident, and its job has succeeded all the same. */
export function resultMember(value: unknown): string {
  if (value === undefined) return ''
  try {
    return `"result":${boundedJson(value, MAX_RESULT_SIZE)}`
  } catch (error) {
    // A getter or a `toJSON` may throw anything, even something that throws when it is looked at.
    const why = Error.isError(error) ? `${error.message}`.split('\n')[0] : 'it cannot be read'
    const reason = `The result is not stored: ${why}`
    return `"result_error":${JSON.stringify(reason.slice(0, MAX_ERROR_LENGTH).toWellFormed())}`
  }
}

export function progressMember(value: unknown): string {
  try {
    return `"progress":${boundedJson(value, MAX_PROGRESS_SIZE)}`
  } catch (cause) {
    throw new TypeError(`The progress cannot be reported: ${reasonOf(cause)}`, { cause })
  }
}

/** As JSON.stringify, but it gives up after about `maxSize` steps, however large the value is. */
function boundedJson(value: unknown, maxSize: number): string {
  const tooLarge = () => new RangeError(`its JSON has more than ${maxSize} bytes`)
  let room = maxSize
  // The `toJSON` of a Buffer runs before the replacer sees it, and takes eight times its size.
  const checkBytes = (member: unknown) => {
    if (ArrayBuffer.isView(member) && member.byteLength > maxSize) throw tooLarge()
  }
  /** The objects and arrays that the member is in, outermost first. */
  const path: unknown[] = []
  function count(this: unknown, name: string, member: unknown): unknown {
    path.length = path.lastIndexOf(this) + 1
    room -= 1 + (typeof member === 'string' ? member.length : 0) + (Array.isArray(this) ? 0 : name.length)
    if (room < 0 || (Array.isArray(member) && member.length > room)) throw tooLarge()
    if (typeof member !== 'object' || member === null) return member
    if (path.push(member) > MAX_DEPTH) throw new RangeError(`it is nested more than ${MAX_DEPTH} levels deep`)
    Object.values(member).forEach(checkBytes)
    return member
  }
  checkBytes(value)
  const json: string | undefined = JSON.stringify(value, count)
  const type = Object.prototype.toString.call(value).slice('[object '.length, -1)
  // JSON has nothing of what a Response, a Map or an Error holds.
  if (json === undefined || (json === '{}' && type !== 'Object'))
    throw new TypeError(`JSON cannot hold a value of the type ${type}`)
  if (Buffer.byteLength(json) > maxSize) throw tooLarge()
  return json
}
