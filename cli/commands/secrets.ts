// milena secrets: rotates the key that signs tokens, and the certificate authority of instances.

import { type Command, Option } from 'commander'
import type { AuthorityView } from '../../service/api/dms/instances/authority.ts'
import type { Context } from '../context.ts'
import { destructive, duration, examples } from '../options.ts'
import { restClient } from '../rest/rest-client.ts'

const AUTHORITY = '/milena/v1/instance-authority'

export function register(secrets: Command, context: Context): void {
  const { output } = context

  /** Resolves to null in a dry run. */
  async function change<Body>(what: string, effect: string, path: string, body: object): Promise<Body | null> {
    if (context.isDryRun) {
      output.result({ ...body, dry_run: true }, `Would ${what}. ${effect}`)
      return null
    }
    const rest = await restClient(context)
    await context.confirm(`${effect} Really ${what}?`)
    return await rest.call<Body>('POST', path, { body })
  }

  function show(authority: AuthorityView | null): void {
    if (authority === null) return
    output.result(authority, () =>
      output.fields([
        ['Authority', authority.fingerprint],
        ['Next authority', authority.next_fingerprint],
        ['Overlap ends', authority.overlap_ends_at],
      ]),
    )
    if (authority.overlap_ends_at === null) return
    output.note('Before then, give every client the bundle that milena instances certificate prints.')
  }

  examples(destructive(secrets.command('rotate-token-key')), 'milena secrets rotate-token-key --end-previous')
    .description('Replace the key that signs the tokens of the REST API')
    .option('--end-previous', 'After a leak: end all tokens at once, yours too')
    .action(async ({ endPrevious = false }: { endPrevious?: boolean }) => {
      const effect = endPrevious ? 'Everybody has to log in again.' : 'Tokens stay valid until they expire.'
      const path = '/milena/v1/token-key/rotate'
      const result = await change<object>('rotate the token key', effect, path, { end_previous: endPrevious })
      if (result !== null) output.result(result, `Rotated the token key. ${effect}`)
    })

  secrets
    .command('authority')
    .description('Show the certificate authority of instances, and its rotation')
    .action(async () => show(await (await restClient(context)).call<AuthorityView>('GET', AUTHORITY)))

  examples(destructive(secrets.command('rotate-authority')), 'milena secrets rotate-authority --overlap 7d')
    .description('Replace the certificate authority of instances, after an overlap')
    .option('--overlap <duration>', 'How long clients that trust only the old one work (default: 30d)', duration)
    .addOption(new Option('--end-previous', 'After a leak: no overlap').conflicts('overlap'))
    .action(async (options: { overlap?: number; endPrevious?: boolean }) => {
      const overlapMs = options.endPrevious ? 0 : options.overlap
      const effect = `Clients need the new certificate ${overlapMs === 0 ? 'at once' : 'before the overlap ends'}.`
      const body = overlapMs === undefined ? {} : { overlap_seconds: Math.ceil(overlapMs / 1000) }
      show(await change<AuthorityView>('rotate the authority', effect, `${AUTHORITY}/rotate`, body))
    })

  destructive(secrets.command('finish-rotation'))
    .description("End the overlap of the authority's rotation now")
    .action(async () => {
      const effect = 'Clients that trust only the old authority can no longer connect.'
      show(await change<AuthorityView>('finish the rotation', effect, `${AUTHORITY}/finish-rotation`, {}))
    })
}
