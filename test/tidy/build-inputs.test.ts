import { readFileSync } from 'node:fs'
import t from 'tap'

const read = (name: string): string => readFileSync(new URL(`../../${name}`, import.meta.url), 'utf8')

t.test('the launchers and the image build from every folder of the product', async (t) => {
  const checked: string[] = JSON.parse(/"include": (\[.*\])/.exec(read('tsconfig.json'))![1]!)
  const folders = ['console', ...checked.filter((name) => name !== 'deploy' && name !== 'bench')]
  const missing = (file: string, form: (name: string) => string) =>
    folders.filter((name) => !read(file).includes(form(name)))
  t.strictSame(
    missing('milena', (name) => `./${name} `),
    [],
  )
  t.strictSame(
    missing('scripts/ensure-built.mjs', (name) => `'${name}'`),
    [],
  )
  t.strictSame(
    missing('.dockerignore', (name) => `!${name}\n`),
    [],
  )
})
