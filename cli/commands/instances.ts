// milena instances: the dedicated Kafka instances of the REST API, by their names.

import type { Command } from 'commander'
import type { Context } from '../context.ts'
import { examples } from '../options.ts'
import { registerCreate } from './instances/create.ts'
import { registerLifeCycle } from './instances/life-cycle.ts'
import { registerProfile } from './instances/profile.ts'
import { registerShow } from './instances/show.ts'

export function register(instances: Command, context: Context): void {
  examples(
    instances,
    'milena instances create shop --user root --save-profile',
    'milena --profile shop topics create orders',
    'echo hello | milena --profile shop produce orders',
    'milena instances usage shop',
    'milena instances delete shop',
  )
  registerCreate(instances, context)
  registerShow(instances, context)
  registerProfile(instances, context)
  registerLifeCycle(instances, context)
}
