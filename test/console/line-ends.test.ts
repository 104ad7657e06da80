import t from 'tap'
import { keepLineEnds } from '../../console/core/line-ends.ts'

t.test('an edit in a text area leaves the other line ends as they were', async (t) => {
  const old = 'a\r\nb\nc\rd\r\n'
  t.equal(keepLineEnds(old, 'a\nb\nc\nd\n'), old)
  t.equal(keepLineEnds(old, 'a\nbX\nc\nd\n'), 'a\r\nbX\nc\rd\r\n')
  t.equal(keepLineEnds(old, 'a\nc\nd\n'), 'a\r\nc\rd\r\n')
  t.equal(keepLineEnds(old, 'a\nbc\nd\n'), 'a\r\nbc\rd\r\n')
  t.equal(keepLineEnds(old, 'a\nb\nnew\nc\nd\n'), 'a\r\nb\nnew\r\nc\rd\r\n')
  t.equal(keepLineEnds(old, 'a\nb\nc\nd\ne\n'), `${old}e\r\n`)
  t.equal(keepLineEnds(old, ''), '')
  t.equal(keepLineEnds('a\nb', 'a\n\nb'), 'a\n\nb')
})
