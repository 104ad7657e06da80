// Dedicated instances as the REST API has them, and their addresses.

import type { Instance } from '../../../service/api/dms/instances/shown-instance.ts'
import { api, inProject } from '../../core/api.ts'
import { ApiError, path, type Query } from '../../core/http.ts'
import { href } from '../../core/location.ts'
import { isId } from '../queues/queue.ts'

const PAGE_SIZE = 50
const MIB = 1024 ** 2
const GIB = 1024 ** 3
/** Valid names of instances and users, as the pattern of an input. */
export const NAME_PATTERN = '[A-Za-z][A-Za-z0-9_\\-]*'
export const NAME_HINT = '4 to 64 letters, digits, _ and -, beginning with a letter'

export const RETENTION_POLICIES = { produce_reject: 'Reject producers', time_base: 'Delete the oldest records' }

export interface InstanceProps {
  readonly instance: Instance
}

type Identified = Pick<Instance, 'instance_id'>

/** Bytes per second, in each direction. */
export const bandwidthOf = ({ specification }: Instance): number => Number.parseInt(specification, 10) * MIB

export const capacityOf = ({ total_storage_space: gigabytes }: Instance): number => gigabytes * GIB

/** Its status is about to change. */
export const isChanging = ({ status }: Instance): boolean => !['RUNNING', 'ERROR', 'CREATEFAILED'].includes(status)

export const instanceUrl = ({ instance_id: id }: Identified, rest = ''): string =>
  inProject(path`/instances/${id}` + rest)

export const instanceHref = ({ instance_id: id }: Identified, tab = '', query?: Query): string =>
  href(tab === '' ? path`/instances/${id}` : path`/instances/${id}/${tab}`, query)

export async function listInstances(signal: AbortSignal): Promise<Instance[]> {
  const all: Instance[] = []
  for (;;) {
    const query = { offset: all.length, limit: PAGE_SIZE }
    const { instances } = await api<{ instances: Instance[] }>('GET', inProject('/instances'), { query, signal })
    all.push(...instances)
    if (instances.length < PAGE_SIZE) return all
  }
}

export async function loadInstance(idOrName: string, signal: AbortSignal): Promise<Instance> {
  if (isId(idOrName)) return api<Instance>('GET', instanceUrl({ instance_id: idOrName }), { signal })
  const instance = (await listInstances(signal)).find(({ name }) => name === idOrName)
  if (instance === undefined) throw new ApiError(404, 0, `This project has no instance named ${idOrName}.`)
  return instance
}
