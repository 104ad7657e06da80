// What the user's SSH configuration may decide: how to reach a server and log in, but not how the session behaves.

import { spawnSync } from 'node:child_process'

const OVERRIDES = [
  // A terminal would change the bytes, and a local command could read them.
  '-T',
  '-oPermitLocalCommand=no',
  '-oRemoteCommand=none',
  // Only ssh's messages tell a refusal from a dead server. Other levels hide them, or bury them.
  '-oLogLevel=INFO',
  // The connections to several servers would compete for a forwarded port.
  '-oClearAllForwardings=yes',
  '-oForwardX11=no',
  // A master does not end with its session. One that is already running is still used.
  '-oControlMaster=no',
  '-oConnectTimeout=10',
  '-oServerAliveInterval=10',
  '-oServerAliveCountMax=3',
]

/** An older ssh refuses these names, and passing IgnoreUnknown would replace the user's own list. */
const NEWER_OVERRIDES = {
  SessionType: 'default',
  StdinNull: 'no',
  ForkAfterAuthentication: 'no',
  LogVerbose: 'none',
  ChannelTimeout: 'none',
}

/** `ssh -G` connects to nothing. If it fails, the login fails too and shows why. */
export function settingsOf(host: string, ...options: string[]) {
  // ssh refuses ForkAfterAuthentication without a command.
  const words = ['-G', '-v', '-oRemoteCommand=none', ...options, host, 'true']
  const { stdout, stderr } = spawnSync('ssh', words, { encoding: 'utf8' })
  const setting = (name: string) => new RegExp(`^${name}\\b ?([^\\r\\n]*)`, 'im').exec(stdout ?? '')?.[1]
  const known = Object.entries(NEWER_OVERRIDES).filter(([name]) => setting(name) !== undefined)
  return {
    user: setting('user'),
    /** The name of the option, if the connection passes through another program. */
    proxy: ['ProxyJump', 'ProxyCommand'].find(setting),
    overrides: [...OVERRIDES, ...known.map(([name, value]) => `-o${name}=${value}`)],
    log: stderr ?? '',
  }
}

export type SshSettings = ReturnType<typeof settingsOf>
