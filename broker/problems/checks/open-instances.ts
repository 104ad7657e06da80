// Instances that were created before their node was secured, and now admit more than it does.

import { check } from '../condition.ts'

export const openInstances = check({
  what: 'the security of instances',
  conditions: {
    instance_unprotected: {
      severity: 'warning',
      title: 'Instances are more open than their nodes',
      meaning: 'The node requires logins or TLS, but whoever reaches the port of the instance can use or overhear it.',
      remedy: 'Create an instance with a user and TLS, move the clients to it, and delete the old one.',
      manual: 'reference/instances.md#creating-an-instance',
      isSeenByAll: true,
    },
  },
  start:
    ({ problems }) =>
    () =>
      (problems.ofService.unprotectedInstances?.() ?? []).map(({ id, detail }) => ({
        name: 'instance_unprotected',
        subject: { type: 'instance', id },
        detail,
      })),
})
