// The formats in which a key or a value is read and written. The console imports this file too.

/** Numbers are signed and big-endian, as Kafka's serializers write them. */
export const PLAIN_FORMATS = ['text', 'json', 'hex', 'int16', 'int32', 'int64', 'double', 'uuid'] as const
export type PlainFormat = (typeof PLAIN_FORMATS)[number]

export const WRITE_FORMATS = [...PLAIN_FORMATS, 'schema'] as const
export type WriteFormat = (typeof WRITE_FORMATS)[number]

/** `auto` decodes what names a schema, and leaves everything else as it is. */
export const READ_FORMATS = ['auto', ...WRITE_FORMATS] as const
export type ReadFormat = (typeof READ_FORMATS)[number]

export type Part = 'key' | 'value'

/** The header in which a serializer can name the schema, instead of putting a prefix before the data. */
export const schemaHeaderOf = (part: Part): string => `__${part}_schema_id`

/** The subject that serializers use by default. */
export const subjectOf = (topic: string, part: Part): string => `${topic}-${part}`

// biome-ignore lint/suspicious/noControlCharactersInRegex: they are what tells binary data from text
const CONTROL = /[\0-\x08\x0b\x0c\x0e-\x1a\x1c-\x1f]|\x1b(?!\[)/

/**
 * Whether valid UTF-8 is binary data nevertheless, such as the integer 50, whose last byte reads as "2". Tabs, line
 * breaks and the escape that begins a colour are text.
 */
export const looksBinary = (text: string): boolean => CONTROL.test(text)
