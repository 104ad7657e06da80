// Finds the function to which each line of a source file belongs. Names survive the edits that move lines, so they are
// the keys of coverage.txt. The formatter fixes the indentation, which makes a parser unnecessary.

const TOP_LEVEL = /^(?:export )?(?:abstract |async )?(class|function\*?|const) ([\w$]+)/
const MEMBER = /^ {2}(?:(?:static|override|protected|readonly|async|get|set) )*\*?(#?[\w$]+)/

/**
 * For each line, the top-level declaration or the member of a class that it is in, or that last precedes it. A
 * constructor has the name of its class, as in V8.
 */
export function functionsByLine(text: string): string[] {
  let className: string | null = null
  let name = ''
  return text.split('\n').map((line) => {
    const [, keyword, declared] = TOP_LEVEL.exec(line) ?? []
    if (declared !== undefined) {
      className = keyword === 'class' ? declared : null
      name = declared
    } else if (line === '}') className = null
    else if (className !== null) name = MEMBER.exec(line)?.[1]?.replace(/^constructor$/, className) ?? name
    return name
  })
}
