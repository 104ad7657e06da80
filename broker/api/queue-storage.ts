// What the service measures of the queues' storage quota (service/queues/storage-quota.ts).

export interface QueueStorage {
  /** In bytes, from a new measurement. */
  usedBy(projectId: string): Promise<number>
  /** By the last measurement. */
  hasRoomForResults(projectId: string): boolean
  /** By project id, the used share of the quota where it is nearly full. Measures if the last result is older. */
  nearlyFull(maxAgeMs: number): Promise<ReadonlyMap<string, number>>
}
