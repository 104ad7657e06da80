// The topic configs that Kafka 4 has removed, under Kafka 4's controller, which refuses their names. The topics that
// it has refused are sent again with the configs' successors, or without the configs.

import type { Logger } from '../../../../host/host.ts'
import { ErrorCode } from '../../../../protocol/error-codes.ts'
import { configFault } from '../../../config/config-row.ts'
import { TIMESTAMP_DIFFERENCE, TIMESTAMP_LIMITS, topicConfigRow } from '../../../config/log-configs.ts'

interface Config {
  readonly name: string
  readonly value: string | null
}

interface Result {
  readonly errorCode: number
  readonly errorMessage?: string | null
}

/** Returns `results`, with those of the second attempt in place of the refusals. */
export async function retryWithoutRemovedConfigs<
  Item extends { readonly configs: readonly Config[] },
  R extends Result,
>(
  logger: Logger,
  items: readonly Item[],
  results: readonly R[],
  keyOf: (one: Item | R) => string,
  send: (items: Item[]) => Promise<readonly R[]>,
): Promise<readonly R[]> {
  const refused = new Set(results.filter(isRefusalOfRemoved).map(keyOf))
  if (refused.size === 0) return results
  const again = items.filter((item) => refused.has(keyOf(item)))
  const names = new Set(again.flatMap(({ configs }) => configs.filter(isRemoved).map(({ name }) => name)))
  if (names.size === 0) return results
  logger.warn('the controller cannot store configs that Kafka 4 has removed; they are replaced or left out', {
    configs: [...names].join(','),
    topics: again.length,
  })
  const retried = await send(again.map((item) => ({ ...item, configs: withoutRemoved(item.configs) })))
  return [...results.filter((result) => !refused.has(keyOf(result))), ...retried]
}

function isRefusalOfRemoved({ errorCode, errorMessage }: Result): boolean {
  const name = /^Unknown topic config name: (.*)/.exec(errorMessage ?? '')?.[1] ?? ''
  return errorCode === ErrorCode.INVALID_CONFIG && topicConfigRow(name)?.removed === true
}

/** A config with an invalid value does not count, so that it is still refused. */
function isRemoved({ name, value }: Config): boolean {
  const row = topicConfigRow(name)
  return row?.removed === true && value !== null && configFault(name, row, value) === null
}

function withoutRemoved(configs: readonly Config[]): Config[] {
  const successors = TIMESTAMP_LIMITS.filter((limit) => !configs.some(({ name }) => name === limit))
  return configs.flatMap((config) => {
    if (!isRemoved(config)) return config
    return config.name === TIMESTAMP_DIFFERENCE ? successors.map((name) => ({ ...config, name })) : []
  })
}
