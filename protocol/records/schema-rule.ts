// What a topic demands of the schemas of its records (docs/guides/schema-registry.md#validate-records).

/** The ways in which serializers name a subject. */
export const STRATEGIES = ['TopicNameStrategy', 'RecordNameStrategy', 'TopicRecordNameStrategy'] as const
export type Strategy = (typeof STRATEGIES)[number]

export interface PartRule {
  readonly strategy: Strategy
  /** The data must also decode with the schema that it names. */
  readonly checksContent: boolean
}

/** A part that is null is not checked. At least one part is. */
export interface SchemaRule {
  /** The topic after which the subjects are named. For an inlet it is the topic that gets the records. */
  readonly topic: string
  /** What the subjects begin with, such as `:.west:`. It is empty for the registry's default context. */
  readonly context: string
  readonly key: PartRule | null
  readonly value: PartRule | null
}
