// The kinds of topic that the brokers create by themselves.

import { inletName } from '../../../broker/metadata/derived-topics.ts'

export const isInternal = (topic: string): boolean => topic.startsWith('__')
export const isInlet = (topic: string): boolean => topic.endsWith(inletName(''))
