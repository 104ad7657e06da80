// Jobs that use no feature.

import { type Case, throughput } from '../case.ts'

export const plain: Case = { name: 'plain', unit: 'jobs/s', floor: 2, floorWithoutFsync: 1.5, measure: throughput }
