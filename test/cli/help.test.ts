// What `milena --help` prints.

import t from 'tap'
import { commandTree } from '../../cli/command-tree.ts'
import { commandGroups } from '../../cli/commands/table.ts'
import { Context } from '../../cli/context.ts'
import { helpText } from '../../cli/help.ts'

t.test('every command stands under exactly one heading', async (t) => {
  const listed = Object.keys(commandGroups).flatMap((heading) => {
    const [, ...lines] = helpText
      .split('\n\n')
      .find((part) => part.startsWith(`${heading}:\n`))!
      .split('\n')
    return lines.map((line) => line.trim().split(' ')[0])
  })
  const { commands } = await commandTree(undefined, new Context())
  t.strictSame(['serve', ...listed].sort(), [...new Set(commands.map((command) => command.name()))].sort())
})
