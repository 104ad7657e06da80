// XXH3 with 64 bits and no seed, which Kafka uses to detect changes to a group's topics (KIP-1101). A package is loaded
// at the first use: a broker with only classic groups never needs one. Platforms without a prebuilt binary, such as
// ppc64, s390x and riscv64, use WebAssembly.

import { loadNativePackage, PackageUnavailable } from '../../../../protocol/native-package.ts'

interface NativePackage {
  readonly xxh3: { xxh64(input: Uint8Array): bigint }
}

interface WasmHasher {
  init(): WasmHasher
  update(input: Uint8Array): WasmHasher
  digest(): string
}

const WASM_PACKAGE = 'hash-wasm/dist/xxhash3.umd.min.js'

let hash: ((input: Uint8Array) => bigint) | undefined
/** Set while WebAssembly is being compiled, and to the error if that has failed. */
let compilation: 'running' | PackageUnavailable | undefined

/** Returns false while WebAssembly is being compiled, so the caller must try again. Throws PackageUnavailable. */
export function loadXxhash(): boolean {
  if (hash !== undefined) return true
  if (compilation === 'running') return false
  if (compilation !== undefined) {
    const failure = compilation
    compilation = undefined
    throw failure
  }
  try {
    const { xxh3 } = loadNativePackage<NativePackage>('@node-rs/xxhash')
    hash = (input) => xxh3.xxh64(input)
    return true
  } catch (error) {
    if (!(error instanceof PackageUnavailable) || error.isTemporary) throw error
    compileWasm()
    return false
  }
}

function compileWasm(): void {
  const { createXXHash3 } = loadNativePackage<{ createXXHash3(): Promise<WasmHasher> }>(WASM_PACKAGE)
  compilation = 'running'
  createXXHash3().then(
    (hasher) => {
      hash = (input) => BigInt(`0x${hasher.init().update(input).digest()}`)
    },
    (cause: unknown) => {
      compilation = new PackageUnavailable(WASM_PACKAGE, cause)
    },
  )
}

/** The hash as an unsigned number. Throws unless loadXxhash succeeds; the group's shard then reloads and retries. */
export function xxh3(input: Uint8Array): bigint {
  if (!loadXxhash() || hash === undefined) throw new Error('the WebAssembly build of XXH3 is still loading')
  return hash(input)
}
