// `milena configs` at the controllers' listener, which is the only way to reach a node that is only a controller.

import type { ConfigResource } from '../../client/admin/configs.ts'
import { knownVoters } from '../../client/admin/voters.ts'
import { asClientError, ClientError, checked, hasCode } from '../../client/errors.ts'
import type { KafkaClient } from '../../client/kafka-client.ts'
import { formatAddress } from '../../host/network.ts'
import { ErrorCode } from '../../protocol/error-codes.ts'
import { UsageError } from '../arguments.ts'
import { checkSetting } from '../connection/settings.ts'
import type { Context } from '../context.ts'
import { CommandFailure, ExitCode } from '../failure.ts'

const OPTION = '--bootstrap-controller'
const CONTROLLERS = { endpointType: 2, includeClusterAuthorizedOperations: false, includeFencedBrokers: false }
const PROBE = { minVersion: 1, timeoutMs: 5000 }

const isOfNode = ({ type, name }: ConfigResource): boolean => type.startsWith('broker') && name !== ''

/**
 * Connects to the controller whose resource this is, because only that node can describe it and check its files. Any
 * controller stores the configs of a broker or of a stopped controller, so `bootstrap` serves unless `needsOwner`.
 */
export async function openController(
  context: Context,
  bootstrap: string,
  resource: ConfigResource,
  needsOwner: boolean,
) {
  if (!isOfNode(resource)) throw new UsageError(`${OPTION} needs --broker or --logger`)
  if (context.options.bootstrap !== undefined) throw new UsageError(`give --bootstrap or ${OPTION}`)
  const given = await context.openKafka({ bootstrap: checkSetting('bootstrap', bootstrap, OPTION) })
  const { brokers } = checked(await given.send('DescribeCluster', CONTROLLERS, { minVersion: 1 }), 'the controllers')
  const owner = brokers.find(({ brokerId }) => String(brokerId) === resource.name)
  if (owner === undefined && needsOwner) {
    const ids = brokers.map(({ brokerId }) => brokerId)
    const found = `node ${resource.name} is none of the controllers ${ids.join(', ')}`
    throw new CommandFailure(`${found}; for a broker, leave out ${OPTION}`, ExitCode.NOT_FOUND)
  }
  if (owner === undefined || brokers.length === 1) return given
  const own = await context.openKafka({ bootstrap: formatAddress(owner) })
  if (needsOwner) return own
  return (await own.send('DescribeCluster', CONTROLLERS, PROBE).catch(asClientError)) instanceof ClientError
    ? given
    : own
}

/** Rethrows a broker's error, with the remedy if the resource is that of a controller which no broker knows. */
export async function explainController(client: KafkaClient, resource: ConfigResource, error: unknown): Promise<never> {
  if (!isOfNode(resource) || !hasCode(error, ErrorCode.BROKER_NOT_AVAILABLE)) throw error
  const voters = await knownVoters(client)
  const voter = voters instanceof ClientError ? undefined : voters.find(({ id }) => String(id) === resource.name)
  if (voter === undefined || voter.state === 'down') throw error
  const advice = `give the address of a controller's listener with ${OPTION}`
  throw new CommandFailure(
    `node ${resource.name} is a controller, and no running broker: ${advice}`,
    ExitCode.NOT_FOUND,
  )
}
