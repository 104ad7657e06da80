// What clients may do to the topic of the schema registry while the registry is on. Another registry may still use the
// topic, or a client may be filling it with a copy, so clients can append until Milena's registry has taken it over.

export const PROTECTION = 'milena.registry.protection'

/** From the weakest. `deletion` refuses whatever removes or hides records, and `full` also refuses appends. */
export const PROTECTIONS = ['off', 'deletion', 'full'] as const
export type Protection = (typeof PROTECTIONS)[number]

/** A schema of the largest size grows when it is escaped as a JSON string. */
export const MAX_REGISTRY_BATCH_SIZE = 8 * 1024 * 1024

/** The registry creates its topic with these configs. They identify it also where the controller lacks PROTECTION. */
export const REGISTRY_TOPIC_CONFIGS = {
  'cleanup.policy': 'compact',
  'max.message.bytes': String(MAX_REGISTRY_BATCH_SIZE),
  'unclean.leader.election.enable': 'false',
}

/** The registry's batches have producer ids from this one on. A controller's ids count up from 0, far below it. */
export const FIRST_REGISTRY_PRODUCER_ID = 2n ** 52n

/** `own` has the topic's own configs. */
export function protectionIn(own: ReadonlyMap<string, string | null>): Protection {
  const chosen = PROTECTIONS.find((level) => level === own.get(PROTECTION)?.trim())
  const isCreatedByRegistry = Object.entries(REGISTRY_TOPIC_CONFIGS).every(([name, value]) => own.get(name) === value)
  return chosen ?? (isCreatedByRegistry ? 'full' : 'deletion')
}
