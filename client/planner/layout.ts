// The input and the output of a plan of reassignments.

export interface PlanBroker {
  readonly id: number
  readonly rack: string | null
  /** False for a broker that is down or excluded: it gets no new replica. */
  readonly isTarget: boolean
}

export interface PlanPartition {
  readonly topic: string
  readonly partition: number
  /** The first is the preferred leader. */
  readonly replicas: readonly number[]
  /** Absent: all replicas. */
  readonly isr?: readonly number[]
}

export interface Layout {
  readonly brokers: readonly PlanBroker[]
  readonly partitions: readonly PlanPartition[]
}

export interface Move {
  readonly topic: string
  readonly partition: number
  readonly from: readonly number[]
  readonly to: readonly number[]
}

/** Empty if the move only drops replicas or changes the preferred leader. */
export const addedReplicas = ({ from, to }: Move): number[] => to.filter((id) => !from.includes(id))
