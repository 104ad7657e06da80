import t from 'tap'
import { breakingChanges } from './openapi-changes.ts'

const TEXT = { type: 'string' }
const json = (schema) => ({ content: { 'application/json': { schema } } })
const object = (properties, required = []) => ({ type: 'object', properties, required })

function documentOf(body, response = object({})) {
  const post = { 'x-access': 'user', parameters: [], requestBody: json(body), responses: { 200: json(response) } }
  return { paths: { '/a': { post } } }
}

t.test('a request may become more liberal, and a response may gain fields', async (t) => {
  const older = documentOf(object({ name: { ...TEXT, maxLength: 5 }, mode: { enum: ['a'] } }, ['name']))
  const newer = documentOf(
    object({ name: TEXT, mode: { ...TEXT, enum: ['a', 'b'] }, more: TEXT }),
    object({ id: TEXT }, ['id']),
  )
  t.strictSame(breakingChanges(older, newer), [])
  t.strictSame(breakingChanges(newer, older), [
    'POST /a: body.name is required',
    'POST /a: body.name has a lower maxLength',
    'POST /a: body.mode accepts fewer values',
    'POST /a: body.more is gone',
    'POST /a: 200.id is optional',
    'POST /a: 200.id is gone',
  ])
})

t.test('a route must stay, and a field of a response keeps its type', async (t) => {
  const older = documentOf(TEXT, { type: 'array', items: TEXT })
  const nullable = documentOf(TEXT, { type: 'array', items: { anyOf: [TEXT, { type: 'null' }] } })
  t.strictSame(breakingChanges(older, { paths: {} }), ['POST /a: is gone'])
  t.strictSame(breakingChanges(older, nullable), ['POST /a: 200[] has a new type'])
})
