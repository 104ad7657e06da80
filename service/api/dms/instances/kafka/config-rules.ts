// The values that the API accepts for a config, and how it describes them.

import { Type } from 'typebox'
import { badRequest } from '../../../../http/failure.ts'
import { failsWith } from '../../../../http/route.ts'
import { INSTANCE_ERROR } from '../errors.ts'
import { checkDistinct } from './common.ts'

export const MAX_MESSAGE_SIZE = 10_485_760
const MAX_CHANGES = 50

export type ConfigRule = { readonly defaultValue: string } & (
  | { readonly min: number; readonly max: number }
  | { readonly choices: readonly string[] }
)

export const ConfigChanges = Type.Array(
  Type.Object({
    name: Type.String({ maxLength: 100 }),
    value: Type.Union([Type.String({ maxLength: 100 }), Type.Integer(), Type.Boolean()]),
  }),
  { maxItems: MAX_CHANGES, ...failsWith(INSTANCE_ERROR.configuration) },
)

export const ConfigView = Type.Object({
  name: Type.String(),
  value: Type.String(),
  valid_values: Type.String(),
  default_value: Type.String(),
  config_type: Type.String(),
  value_type: Type.String(),
})

const validValues = (rule: ConfigRule): string =>
  'choices' in rule ? rule.choices.join(',') : `${rule.min}~${rule.max}`

export function configView(name: string, value: string, rule: ConfigRule, type: 'dynamic' | 'static') {
  return {
    name,
    value,
    valid_values: validValues(rule),
    default_value: rule.defaultValue,
    config_type: type,
    value_type: 'choices' in rule ? 'enum' : 'integer',
  }
}

/** By name. Throws ApiFailure for a name without a rule, and for a value that breaks its rule. */
export function checkedConfigs(
  rules: ReadonlyMap<string, ConfigRule>,
  changes: readonly { readonly name: string; readonly value: string | number | boolean }[],
): Map<string, string> {
  const refusal = (message: string) => badRequest(INSTANCE_ERROR.configuration, message)
  const checked = changes.map(({ name, value }) => {
    const rule = rules.get(name)
    if (rule === undefined) throw refusal(`${name} cannot be set; these can: ${[...rules.keys()].join(', ')}.`)
    const text = String(value)
    const isValid =
      'choices' in rule
        ? rule.choices.includes(text)
        : /^(0|[1-9]\d*)$/.test(text) && Number(text) >= rule.min && Number(text) <= rule.max
    if (!isValid) throw refusal(`${name} cannot be '${text}'; its values are ${validValues(rule)}.`)
    return [name, text] as const
  })
  checkDistinct(
    changes.map(({ name }) => name),
    'config',
  )
  return new Map(checked)
}
