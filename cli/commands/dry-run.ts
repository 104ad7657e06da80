// `--dry-run` for commands that change something without destroying it, and so do not ask for confirmation.

import type { Command } from 'commander'

export const withDryRun = (command: Command): Command =>
  command.option('--dry-run', 'Have the broker check the change, and change nothing')
