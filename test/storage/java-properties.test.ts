import t from 'tap'
import { escapeValue, parseEntries, parseProperties } from '../../storage/java-properties.ts'

t.test('a properties file reads as java.util.Properties reads it', async (t) => {
  const text = [
    '# a comment',
    '! another = comment',
    'plain=value',
    'colon : value with blanks ',
    'blank value',
    'escaped\\ key = a\\tb\\u0041',
    'long = first, \\',
    '       second',
    'empty',
    'path = C:\\\\data',
    'twice = 1',
    'twice = 2',
  ].join('\n')
  t.strictSame(parseProperties(text), {
    plain: 'value',
    colon: 'value with blanks ',
    blank: 'value',
    'escaped key': 'a\tbA',
    long: 'first, second',
    empty: '',
    path: 'C:\\data',
    twice: '2',
  })
})

t.test('a line of a single backslash does not change the next line', async (t) => {
  t.strictSame(parseProperties('\\\n#a=1\n'), {})
  t.strictSame(parseProperties('\\\n\nb=2'), { b: '2' })
  t.strictSame(parseProperties(' \\\n  \\\n c=3'), { c: '3' })
  t.strictSame(parseProperties('a=1\\\n\nb=2'), { a: '1', b: '2' })
  t.strictSame(parseProperties('a=\\u00\\\n41'), { a: 'A' })
})

t.test('a malformed Unicode escape is refused with its line', async (t) => {
  t.throws(() => parseProperties('\na=C:\\users'), { name: 'PropertiesSyntaxError', message: /^line 2: \\u must/ })
})

t.test('an entry has its line and its raw value', async (t) => {
  t.strictSame(parseEntries('#\r\na=x\\y\\\r\n z'), [{ key: 'a', value: 'xyz', rawValue: 'x\\yz', line: 2 }])
})

t.test('an escaped value reads back unchanged', async (t) => {
  const value = ' a:b=c\\#!\né数😀'
  t.strictSame(parseProperties(`k=${escapeValue(value)}`), { k: value })
})
