// milena kubernetes VERB: what the init containers and the Jobs of the Helm chart run.

import { writeFileSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Command } from 'commander'
import type { Context } from '../context.ts'
import { CommandFailure } from '../failure.ts'
import { patchObject, readObject } from '../kubernetes/api.ts'
import { findPlacement, type PlacementOptions } from '../kubernetes/placement.ts'
import { drainLeaving, type Scale, unregisterLeft } from '../kubernetes/scale-down.ts'
import { fillSecrets, type WantedSecrets } from '../kubernetes/secrets.ts'
import { integer } from '../options.ts'
import { byteRate } from './byte-rate.ts'

const RETRY_MS = 1000

export function register(kubernetes: Command, context: Context): void {
  kubernetes
    .command('placement')
    .description("Write a broker's rack and outside address to a properties file, waiting until both are known")
    .argument('<file>', 'The file to write')
    .requiredOption('--node <name>', 'The Kubernetes node of the pod')
    .option('--rack-label <label>', "The node's label that names the rack; without that label, its name does")
    .option('--outside-service <name>', 'The Service through which outside clients reach this broker')
    .option('--outside-host <host>', 'The host name of that Service (default: what Kubernetes reports)')
    .action(async (file: string, options: PlacementOptions) => {
      const placement = await persist(context, () => findPlacement(readObject, options))
      const lines = Object.entries(placement).map(([name, value]) => `${name}=${value}\n`)
      write(file, lines.join(''))
      context.output.result(placement, () => context.output.fields(Object.entries(placement)))
    })

  const list = (text: string) => text.split(',')
  kubernetes
    .command('secrets')
    .description("Fill the chart's empty Secrets, and issue the certificate for clients again if it lacks a name")
    .argument('<prefix>', "The beginning of the Secrets' names")
    .option('--credentials', "Fill PREFIX-credentials with admin's password and a master key")
    .option('--internal-hosts <hosts>', 'Fill PREFIX-internal-tls for these names, separated by commas', list)
    .option('--client-hosts <hosts>', 'Fill PREFIX-ca, and PREFIX-tls for these names, separated by commas', list)
    .action(async (prefix: string, wanted: WantedSecrets) => {
      const note = (text: string) => context.output.note(text)
      const around = { host: await context.host(), read: readObject, patch: patchObject, note }
      await persist(context, () => fillSecrets(around, prefix, wanted))
    })

  withScale(kubernetes.command('drain'))
    .description('Before a StatefulSet shrinks, move all replicas off the brokers that will stop')
    .option('--voters', 'The new pods are voters; the command fails if the release keeps its metadata in etcd')
    .option('--unchosen <values>', 'tls or sasl, if on only by default; the command fails if the pods lack it', list)
    .action((scale: Scale) => drainLeaving(context, scale))

  withScale(kubernetes.command('unregister'))
    .description('After a StatefulSet has shrunk, remove its stopped brokers from the metadata')
    .action((scale: Scale) => unregisterLeft(context, scale))
}

function withScale(command: Command): Command {
  return command
    .requiredOption('--stateful-set <name>', 'The StatefulSet of the brokers')
    .requiredOption('--replicas <count>', 'The number of brokers that remain', integer(1))
    .option('--throttle <rate>', 'Bytes per second for each broker (default: 50MiB)', byteRate)
}

/** An init container that exits is restarted after up to five minutes, so it waits instead, and logs for what. */
async function persist<Result>(context: Context, attempt: () => Promise<Result>): Promise<Result> {
  const signal = context.interruption()
  for (let logged = ''; ; await sleep(RETRY_MS, undefined, { signal })) {
    try {
      return await attempt()
    } catch (error) {
      if (!(error instanceof CommandFailure)) throw error
      if (error.message !== logged) context.output.note(`Waiting: ${error.message}`)
      logged = error.message
    }
  }
}

function write(file: string, text: string): void {
  try {
    writeFileSync(file, text)
  } catch (error) {
    throw new CommandFailure(`${file} cannot be written: ${(error as Error).message}`)
  }
}
