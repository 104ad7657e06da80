// The steps by which the image completes the user's settings. Each step reads what the earlier ones have added.

import { parseArguments } from '../../cli/arguments.ts'
import type { Environment } from '../../cli/environment.ts'
import { translateBitnami } from './bitnami.ts'
import { addFormattedUsers, translateConfluent } from './confluent.ts'
import { ContainerFiles } from './container-files.ts'
import { readFirstVoters } from './first-voters.ts'
import { addListeners, addWebListeners } from './listeners.ts'
import { fitMemory } from './memory.ts'
import { checkOtherVariables, translateLogLevels } from './other-variables.ts'
import { Settings } from './settings.ts'
import { leaveZooKeeper, refuseRedpanda, warnOfRedpanda } from './topology.ts'
import { placeData } from './volumes.ts'
import { advertiseHostName, declareTopics } from './wurstmeister.ts'

export interface StartPlan {
  readonly settings: Settings
  readonly nodeOptions: readonly string[]
}

/**
 * `words` are the arguments of `milena serve`. Returns null if they ask for the help or the version. Writes nothing,
 * and throws UsageError.
 */
export function planStart(
  words: readonly string[],
  environment: Environment,
  files = new ContainerFiles(),
): StartPlan | null {
  refuseRedpanda(words)
  const parsed = parseArguments(['serve', ...words])
  const command = parsed.name === 'check' ? parsed.serve : parsed
  if (command.name !== 'serve') return null
  const settings = new Settings(words, command, environment, files)
  settings.firstVoters = readFirstVoters(settings, files)
  advertiseHostName(settings)
  addListeners(settings)
  leaveZooKeeper(settings)
  warnOfRedpanda(settings, files)
  translateConfluent(settings, files)
  translateBitnami(settings, files)
  addFormattedUsers(settings, files)
  declareTopics(settings)
  translateLogLevels(settings)
  checkOtherVariables(settings)
  addWebListeners(settings)
  placeData(settings, files)
  return { settings, nodeOptions: fitMemory(settings, files) }
}
