/**
 * Decoders of lz4 and snappy blocks, in WebAssembly. Their packages can only decode into new memory, and the same loops
 * in JavaScript take three times as long. Both formats consist of literals, which are copied from the input, and
 * matches, which repeat the output from some distance back.
 *
 * Each decoder takes the range of its input, which is not empty, and the range that its output may fill. It returns the
 * end of its output, or NOT_DECODED, and must accept only what its package accepts. It may read beyond its input, but
 * then `position` passes `inputEnd`, and the block is refused.
 */

import {
  add,
  and,
  atLeast,
  type Code,
  copy1Byte,
  copy8Bytes,
  doWhile,
  equal,
  greater,
  increase,
  less,
  load8,
  load16,
  load32,
  or,
  returnValue,
  select,
  set,
  shiftLeft,
  shiftRight,
  subtract,
  variable,
  type WasmFunction,
  when,
} from './wasm.ts'

/** What a decoder returns for input that is damaged, unusual or too large. The codec's library then judges it. */
export const NOT_DECODED = -1
/** Decoders may read and write this far beyond their ranges. */
export const OVERRUN_SIZE = 16
/** The end conditions of an lz4 block: its last match ends, and begins, at least this many bytes before its end. */
export const LZ4_LAST_LITERALS = 5
export const LZ4_LAST_MATCH_START = 12

export type BlockDecoder = (inputStart: number, inputEnd: number, outputStart: number, outputEnd: number) => number

const position = variable(0)
const inputEnd = variable(1)
const outputStart = variable(2)
const outputEnd = variable(3)
const output = variable(4)
const token = variable(5)
const length = variable(6)
const distance = variable(7)
const byte = variable(8)
const from = variable(9)
const to = variable(10)
const matchLength = variable(11)

function decoder(body: readonly Code[]): WasmFunction {
  return { parameterCount: 4, variableCount: 12, body: [set(output, outputStart), ...body] }
}

const refuseIf = (condition: Code): Code => when(condition, [returnValue(NOT_DECODED)])

const readToken = (): Code[] => [set(token, load8(position)), increase(position, 1)]

const extendOutput = (): Code[] => [set(to, output), increase(output, length), refuseIf(greater(output, outputEnd))]

/** Most copies take a single step of this size, which saves a mispredicted branch. */
function copyInSteps(): Code {
  const step = [copy8Bytes(from, to, 0), copy8Bytes(from, to, 8)]
  return doWhile([...step, increase(from, OVERRUN_SIZE), increase(to, OVERRUN_SIZE)], less(to, output))
}

function copyLiterals(): Code[] {
  return [
    set(from, position),
    increase(position, length),
    refuseIf(greater(position, inputEnd)),
    ...extendOutput(),
    copyInSteps(),
  ]
}

/** A match may overlap its own output, so no load may be wider than its distance. */
function copyMatch(): Code[] {
  const copyBytes = doWhile([copy1Byte(from, to), increase(from, 1), increase(to, 1)], less(to, output))
  return [
    // The bytes before the output are not this block's. For a distance of 0, the subtraction wraps around.
    refuseIf(atLeast(subtract(distance, 1), subtract(output, outputStart))),
    set(from, subtract(output, distance)),
    ...extendOutput(),
    when(atLeast(distance, 8), [copyInSteps()], [copyBytes]),
  ]
}

/**
 * An independent block.
 *
 *   sequence: token (literal length: 4 bits, match length - 4: 4 bits) | length bytes? | literals |
 *             distance u16 LE | length bytes?
 *
 * A length of 15 is continued by bytes, up to the first that is not 255. The last sequence ends after its literals.
 * A block that breaks the end conditions is refused.
 */
export function lz4Decoder(): WasmFunction {
  const isContinued = and(equal(byte, 255), less(position, inputEnd))
  const addByte = [set(byte, load8(position)), increase(position, 1), increase(length, byte)]
  const continueLength = when(equal(length, 15), [doWhile(addByte, isContinued)])
  const endsEarly = or(less(length, LZ4_LAST_LITERALS), less(add(matchLength, length), LZ4_LAST_MATCH_START))
  const sequence = [
    ...readToken(),
    set(length, shiftRight(token, 4)),
    continueLength,
    ...copyLiterals(),
    when(equal(position, inputEnd), [refuseIf(and(greater(matchLength, 0), endsEarly)), returnValue(output)]),
    set(distance, load16(position)),
    increase(position, 2),
    set(length, and(token, 15)),
    continueLength,
    increase(length, 4),
    set(matchLength, length),
    ...copyMatch(),
  ]
  return decoder([doWhile(sequence, less(position, inputEnd)), returnValue(NOT_DECODED)])
}

/**
 * A block without its stated size.
 *
 *   token (length - 1: 6 bits, kind 0) | length - 1, LE? | literals     the lengths 61 to 64 announce 1 to 4 bytes
 *   token (distance: 3 high bits, length - 4: 3 bits, kind 1) | distance u8
 *   token (length - 1: 6 bits, kind 2) | distance u16 LE
 *
 * Compressors write neither lengths of 4 bytes nor kind 3, which has a distance of 4 bytes. Both are refused.
 */
export function snappyDecoder(): WasmFunction {
  const isKind = (kind: number) => equal(and(token, 3), kind)
  const lengthSize = subtract(length, 60)
  const lengthMask = subtract(shiftLeft(1, shiftLeft(lengthSize, 3)), 1)
  const readLongLength = [
    // The package wants four more bytes of input, however many of them hold the length.
    refuseIf(or(equal(lengthSize, 4), greater(add(position, 4), inputEnd))),
    set(from, position),
    increase(position, lengthSize),
    set(length, add(and(load32(from), lengthMask), 1)),
  ]
  const literals = [when(greater(length, 60), readLongLength), ...copyLiterals()]
  const nearDistance = or(shiftLeft(shiftRight(token, 5), 8), load8(position))
  const match = [
    refuseIf(isKind(3)),
    set(distance, select(isKind(1), nearDistance, load16(position))),
    set(length, select(isKind(1), add(and(shiftRight(token, 2), 7), 4), length)),
    // The kind is also the size of the distance.
    increase(position, and(token, 3)),
    ...copyMatch(),
  ]
  const element = [...readToken(), set(length, add(shiftRight(token, 2), 1)), when(isKind(0), literals, match)]
  return decoder([
    doWhile(element, less(position, inputEnd)),
    refuseIf(greater(position, inputEnd)),
    returnValue(output),
  ])
}
