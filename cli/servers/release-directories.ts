// The directories of releases on a server, and the scripts that exchange them while the node is stopped.
//
// A release is unpacked beside the running one, because a node loads some code on first use.

import { DROP_INS, replacing } from './unit.ts'

export const CURRENT = '/opt/milena'
export const NEXT = '/opt/milena.next'
export const PREVIOUS = '/opt/milena.previous'
/** In a release's directory, once that is complete. */
export const DIGEST = '.package-sha256'

/** Shell words that expand to nothing if the directory lacks the fact. */
export const digestIn = (directory: string): string => `$(cat ${directory}/${DIGEST} 2>/dev/null || true)`
export const versionIn = (directory: string): string =>
  `$(grep -so '"version": *"[^"]*' ${directory}/package.json | head -n 1 | cut -d'"' -f4)`

/** The oldest release that can be upgraded. */
export const OLDEST_VERSION = '0.8'

export const isEarlier = (version: string, than: string): boolean =>
  version.localeCompare(than, 'en', { numeric: true }) < 0

/** The slow part comes before the node's stop. */
export interface Swap {
  readonly beforeStop: string
  /** `replaceFiles` is the script that gives the node its new settings. */
  whileStopped(replaceFiles: string): string
}

/**
 * The node must start after a power failure at any point. Between the two renames there is no release, so a drop-in
 * lets the next start make the second. Only the later release accepts the settings of both, so they change under it.
 */
function swap(from: string, to: string): Swap {
  const dropIn = `${DROP_INS}/finish-installation.conf`
  const finish = `[Service]\nExecStartPre=+/bin/sh -c '[ -e ${CURRENT} ] || mv -T ${from} ${CURRENT}'\n`
  const exchange = `${replacing(dropIn, finish)}
    [ ! -e ${CURRENT} ] || mv -T ${CURRENT} ${to}
    mv -T ${from} ${CURRENT}
    sync /opt; rm ${dropIn}`
  return {
    beforeStop: `[ -e ${from}/dist ]; [ ! -e ${CURRENT} ] || rm -rf --one-file-system ${to}`,
    whileStopped: (replaceFiles) => (from === NEXT ? [exchange, replaceFiles] : [replaceFiles, exchange]).join('\n'),
  }
}

export const TO_NEXT = swap(NEXT, PREVIOUS)
/** Undoes an upgrade whose node has never served. */
export const TO_PREVIOUS = swap(PREVIOUS, NEXT)
