// XXH3 with 64 bits and no seed, which Kafka uses to detect changes to a group's topics (KIP-1101). The package is
// loaded at the first use: a broker with only classic groups never needs it.

import { loadNativePackage } from '../../../../protocol/native-package.ts'

interface NativePackage {
  readonly xxh3: { xxh64(input: Uint8Array): bigint }
}

let loaded: NativePackage | undefined

/** Throws PackageUnavailable. */
export function loadXxhash(): NativePackage {
  loaded ??= loadNativePackage<NativePackage>('@node-rs/xxhash')
  return loaded
}

/** The hash as an unsigned number. Throws as loadXxhash does; the group's shard then reloads and retries. */
export const xxh3 = (input: Uint8Array): bigint => loadXxhash().xxh3.xxh64(input)
