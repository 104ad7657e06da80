// The config and the mode, of the whole registry and of a subject.

import { Type } from 'typebox'
import { type Route, route } from '../../http/route.ts'
import { notPermitted } from '../../registry/errors.ts'
import type { RegistryOf } from '../../registry/on-demand.ts'
import { parseLevel, parseMode } from '../../registry/settings.ts'
import { AnyObject, Flag, prefixOf, subjectOf, Text, unlessEmpty } from './parameters.ts'
import { ok } from './responses.ts'
import { READ, ROW } from './rows.ts'

const ScopePath = Type.Object({ subject: Text })
const CONFIG = { paths: ['/config', '/config/{subject}'], params: ScopePath }
const MODE = { paths: ['/mode', '/mode/{subject}'], params: ScopePath }
const CHANGE = { ...ROW, access: 'domain:full' } as const
const Inherited = Type.Object({ defaultToGlobal: Flag })

/** These would change what is registered. They are refused, so that nobody relies on them. */
const UNSUPPORTED = {
  alias: Text,
  compatibilityGroup: Text,
  defaultMetadata: AnyObject,
  overrideMetadata: AnyObject,
  defaultRuleSet: AnyObject,
  overrideRuleSet: AnyObject,
}

/** null for the whole registry. */
const scopeOf = ({ subject = '' }: { subject?: string }) => (prefixOf(subject) === '' ? null : subjectOf(subject))

export const settingRoutes = (registryOf: RegistryOf): Route[] => [
  route({
    ...READ,
    ...CONFIG,
    summary: 'Returns a config',
    query: Inherited,
    handle: async ({ caller, params, query }) =>
      ok(await registryOf(caller).config(scopeOf(params), query.defaultToGlobal === true)),
  }),
  route({
    ...CHANGE,
    ...CONFIG,
    method: 'PUT',
    summary: 'Changes a config',
    body: Type.Object({ compatibility: Text, compatibilityLevel: Text, normalize: Flag, ...UNSUPPORTED }),
    handle: async ({ caller, params, body }) => {
      const refused = Object.keys(UNSUPPORTED).find((name) => unlessEmpty(Reflect.get(body, name) || null))
      if (refused !== undefined) throw notPermitted(`The config ${refused} is not supported.`)
      const { normalize } = body
      const text = body.compatibility || body.compatibilityLevel
      const level = !text && normalize !== undefined ? undefined : parseLevel(text ?? '')
      const change = { ...(level && { compatibilityLevel: level }), ...(normalize !== undefined && { normalize }) }
      await registryOf(caller).setConfig(scopeOf(params), change)
      return ok({ compatibility: level, normalize })
    },
  }),
  route({
    ...CHANGE,
    ...CONFIG,
    method: 'DELETE',
    summary: 'Removes a config, and returns it',
    handle: async ({ caller, params }) => ok(await registryOf(caller).removeSetting('CONFIG', scopeOf(params))),
  }),
  route({
    ...READ,
    ...MODE,
    summary: 'Returns a mode',
    query: Inherited,
    handle: async ({ caller, params, query }) =>
      ok({ mode: await registryOf(caller).mode(scopeOf(params), query.defaultToGlobal === true) }),
  }),
  route({
    ...CHANGE,
    ...MODE,
    method: 'PUT',
    summary: 'Changes a mode',
    query: Type.Object({ force: Flag }),
    body: Type.Object({ mode: Text }),
    handle: async ({ caller, params, query, body }) => {
      const mode = parseMode(body.mode ?? '')
      await registryOf(caller).setMode(scopeOf(params), mode, query.force === true)
      return ok({ mode })
    },
  }),
  route({
    ...CHANGE,
    ...MODE,
    method: 'DELETE',
    summary: 'Removes a mode, and returns it',
    handle: async ({ caller, params }) => ok(await registryOf(caller).removeSetting('MODE', scopeOf(params))),
  }),
]
