// The rules for the name of a queue. SQS's clients tell a FIFO queue by the suffix of its name.

export const MAX_QUEUE_NAME_LENGTH = 80

/** The mode of a new queue, unless one is given. */
export const modeOfName = (name: string): 'FIFO' | 'NORMAL' => (name.endsWith('.fifo') ? 'FIFO' : 'NORMAL')

export function nameMistake(name: string, mode: string): string | null {
  if (name.length > MAX_QUEUE_NAME_LENGTH) return `A queue's name has at most ${MAX_QUEUE_NAME_LENGTH} characters.`
  if (/^[\w-]+$/.test(mode === 'FIFO' ? name.replace(/\.fifo$/, '') : name)) return null
  return "A queue's name has only letters, digits, _ and -, and that of a FIFO queue may end with .fifo."
}
