// XXH3 with 64 bits and no seed, which Kafka uses to detect changes to a group's topics (KIP-1101). The package is
// loaded at the first use: a broker with only classic groups never needs it.

import { loadNativePackage } from '../../../../protocol/native-package.ts'

interface XxhashPackage {
  readonly xxh3: { xxh64(input: Uint8Array): bigint }
}

let xxhash: XxhashPackage | undefined

/** Throws PackageUnavailable. */
export function loadXxhash(): XxhashPackage {
  xxhash ??= loadNativePackage<XxhashPackage>('@node-rs/xxhash')
  return xxhash
}

/** The hash as an unsigned number. Throws PackageUnavailable unless loadXxhash has succeeded. */
export function xxh3(input: Uint8Array): bigint {
  return loadXxhash().xxh3.xxh64(input)
}
