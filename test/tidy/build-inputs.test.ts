import { readFileSync } from 'node:fs'
import t from 'tap'

const read = (name: string): string => readFileSync(new URL(`../../${name}`, import.meta.url), 'utf8')

t.test('the launchers and the image build from every folder of the product', async (t) => {
  const checked: string[] = JSON.parse(/"include": (\[[^\]]*\])/.exec(read('tsconfig.json'))![1]!)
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

t.test('installing the package cannot choose the version of any dependency', async (t) => {
  type Entry = { dev?: true; inBundle?: true; dependencies?: object; optionalDependencies?: object }
  const packages: Record<string, Entry> = JSON.parse(read('package-lock.json')).packages
  const ranges = Object.values(packages)
    .filter(({ dev, inBundle }) => !dev && !inBundle)
    .flatMap(({ dependencies, optionalDependencies }) => Object.entries({ ...dependencies, ...optionalDependencies }))
    .filter(([, range]) => !/(^|@)\d+\.\d+\.\d+$/.test(range))
  t.strictSame(ranges, [])
})
