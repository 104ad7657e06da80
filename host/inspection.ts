// What an assertion in Host.verify may know, and a real process may not: the truth about its disk, and other machines.

export interface Inspection {
  /**
   * Whether a power failure would now leave the file or folder under this name, with the bytes from `position` to `end`
   * as they are. Also true if a simulated fault has removed it.
   */
  isDurable(path: string, position?: number, end?: number): boolean
  /** The one instance of the class that all machines of a cluster share. It outlasts their processes. */
  shared<T>(kind: new () => T): T
}
