// Limits that an operator has no reason to change, and that a simulated test shortens (test/harness/constants.ts).

export const CONSTANTS = {
  /** Audit records wait in a local file while the audit topic is unavailable. Beyond this size they are dropped. */
  auditSpoolSize: 16 * 1024 * 1024,
  /** The pause between two checks that the bucket has every object of the newest restore point. */
  backupCheckIntervalMs: 3_600_000,
  /** Replicas that one node copies at a time for the controller's own moves. */
  maxAutomaticMoves: 10,
  /** What the repairs of a broker may fetch from other replicas, and copy on its disks. */
  repairBytesPerSecond: 32 * 1024 * 1024,
  /** The first seconds after a start belong to the clients and to the replicas that catch up. */
  scrubStartDelayMs: 10_000,
}
