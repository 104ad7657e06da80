// Root file systems for the containers of a test. No registry of images is needed: the bases are made of this machine's
// own files. Linux only, as root.

import {
  chmodSync,
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  realpathSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { basename, dirname, join, resolve } from 'node:path'
import { buildEtcd } from '../../scripts/etcd.ts'
import { run } from '../clients/harness.ts'

export interface Image {
  /** The directory that holds the image's files. */
  readonly root: string
  readonly entrypoint: readonly string[]
  readonly env: Readonly<Record<string, string>>
  /** UID:GID. */
  readonly user: string
  readonly workDir: string
  readonly volumes: readonly string[]
  readonly healthCheck: readonly string[]
}

export const repository = resolve(import.meta.dirname, '../..')
const PATH = '/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin'
/** The part of debian:bookworm-slim that the Dockerfile, the chart and the tests use. */
const BASE_PROGRAMS =
  'sh bash cat chmod chown cp cut env grep head hostname id install ln ls mkdir mv rm sed sleep touch tr'
const AUTHORITIES = '/etc/ssl/certs/ca-certificates.crt'
const BUILD_LIMIT_MS = 800_000

/** The options by which buildah and Podman keep their images in `directory`. */
export const storageOptions = (directory: string): string[] => [
  '--root',
  join(directory, 'storage'),
  '--runroot',
  join(directory, 'run'),
  '--storage-driver=overlay',
]

/** Whatever buildah mounts disappears with its mount namespace. */
function buildah(directory: string, ...words: string[]): Promise<string> {
  const command = ['env', `TMPDIR=${directory}`, 'buildah', ...storageOptions(directory), ...words]
  return run('unshare', ['--mount', ...command], { timeoutMs: BUILD_LIMIT_MS })
}

const buildIn = (directory: string, tag: string, ...words: string[]) =>
  buildah(directory, 'build', '--isolation=chroot', '--format=docker', '--pull=never', '--tag', tag, ...words)

/** Puts an image that was made without buildah into the storage of `directory`. The archive keeps the files' owners. */
export async function storeImage(directory: string, tag: string, image: Image): Promise<void> {
  const context = mkdtempSync(join(directory, 'context-'))
  await run('tar', ['-C', image.root, '-cf', join(context, 'root.tar'), '.'])
  const lines = [
    'FROM scratch\nADD root.tar /',
    ...Object.entries(image.env).map((entry) => `ENV ${entry.join('=')}`),
    ...image.volumes.map((path) => `VOLUME ${path}`),
    `WORKDIR ${image.workDir}\nUSER ${image.user}\nENTRYPOINT ${JSON.stringify(image.entrypoint)}`,
    image.healthCheck.length === 0 ? '' : `HEALTHCHECK CMD ${JSON.stringify(image.healthCheck)}`,
  ]
  writeFileSync(join(context, 'Dockerfile'), lines.join('\n'))
  await buildIn(directory, tag, context)
}

/** Builds the Dockerfile with buildah. That needs npm's registry for what its cache lacks. */
export function buildImage(directory: string): Promise<Image> {
  return once(directory, async () => {
    const root = join(directory, 'root')
    const build = (tag: string, ...words: string[]) => buildIn(directory, tag, ...words)

    await Promise.all([
      makeBase(join(directory, 'base/base')),
      addNodeAndNpm(join(directory, 'base/node')),
      addGo(join(directory, 'base/go')),
    ])
    const bases = {
      base: `FROM scratch\nENV PATH=${PATH}\nCOPY base /`,
      node: 'FROM localhost/base\nCOPY node /',
      go: 'FROM scratch\nCOPY go /',
    }
    for (const [name, text] of Object.entries(bases)) {
      writeFileSync(join(directory, `${name}.dockerfile`), text)
      await build(`localhost/${name}`, '--file', join(directory, `${name}.dockerfile`), join(directory, 'base'))
    }
    const cache = await npmConfig('cache')
    mkdirSync(cache, { recursive: true })
    // This fills Go's caches, so the image's build only has to link etcd.
    buildEtcd()
    const locals = [
      '--build-arg=BASE=localhost/base',
      '--build-arg=BUILD_BASE=localhost/node',
      '--build-arg=GO_BASE=localhost/go',
    ]
    await build(
      'localhost/milena',
      ...locals,
      `--volume=${cache}:/npm-cache`,
      `--volume=${await goEnv('GOCACHE')}:/go-cache`,
      `--volume=${await goEnv('GOMODCACHE')}:/go-modules`,
      `--output=type=local,dest=${root}`,
      repository,
    )

    const { config } = JSON.parse(await buildah(directory, 'inspect', '--type=image', 'localhost/milena')).Docker
    return {
      root,
      entrypoint: config.Entrypoint,
      env: Object.fromEntries(config.Env.map((entry: string) => entry.split(/=(.*)/s, 2))),
      user: config.User,
      workDir: config.WorkingDir,
      volumes: Object.keys(config.Volumes),
      healthCheck: config.Healthcheck.Test.slice(1),
    }
  })
}

/** The same image in a few seconds, without buildah: it uses the installed packages, and follows the last stage. */
export function assembleImage(directory: string, checkout = repository): Promise<Image> {
  return once(directory, async () => {
    const root = join(directory, 'root')
    await Promise.all([
      makeBase(root),
      run(process.execPath, [join(checkout, 'deploy/image/build.mjs'), join(directory, 'image')]),
    ])
    cpSync(dirname(buildEtcd().program), join(directory, 'etcd'), { recursive: true })
    const text = readFileSync(join(checkout, 'Dockerfile'), 'utf8').replaceAll('\\\n', '')
    const lines = text.slice(text.lastIndexOf('\nFROM ')).split('\n')
    const all = (word: string) =>
      lines.flatMap((line) => (line.startsWith(`${word} `) ? line.slice(word.length + 1) : []))
    for (const command of all('RUN')) await run('chroot', [root, '/bin/sh', '-c', command])
    for (const [, from = '', to = ''] of all('COPY').map((words) => words.split(' '))) {
      cpSync(join(directory, from), join(root, to), { recursive: true })
    }
    const variables = all('ENV').flatMap((words) => words.split(' '))
    return {
      root,
      entrypoint: JSON.parse(all('ENTRYPOINT')[0]!),
      env: { PATH, ...Object.fromEntries(variables.map((entry) => entry.split('='))) },
      user: all('USER')[0]!,
      workDir: all('WORKDIR')[0]!,
      volumes: all('VOLUME'),
      healthCheck: JSON.parse(all('HEALTHCHECK')[0]!.split(' CMD ')[1]!),
    }
  })
}

/** Stands in for another project's image: this machine's `programs` in /usr/local/bin, and no shell. */
export function programImage(directory: string, programs: readonly string[]): Promise<Image> {
  return once(directory, async () => {
    const root = join(directory, 'root')
    makeDirectories(root)
    for (const program of programs) await addProgram(root, program, '/usr/local/bin')
    return { root, entrypoint: [], env: { PATH }, user: '0:0', workDir: '/', volumes: [], healthCheck: [] }
  })
}

/** A test that runs itself again in a private network finds the image that it has made before. */
async function once(directory: string, make: () => Promise<Image>): Promise<Image> {
  const description = join(directory, 'image.json')
  mkdirSync(directory, { recursive: true })
  if (!existsSync(description)) writeFileSync(description, JSON.stringify(await make()))
  return JSON.parse(readFileSync(description, 'utf8'))
}

async function makeBase(root: string): Promise<void> {
  makeDirectories(root)
  for (const program of BASE_PROGRAMS.split(' ')) await addProgram(root, program, '/usr/bin')
  // Debian's slim image has all that Node loads, except for libatomic.
  for (const path of await librariesOf(process.execPath)) if (!path.includes('/libatomic.')) copyLibrary(path, root)
  // Native packages may ask for these, which have become empty parts of the C library.
  const libc = (await librariesOf(process.execPath)).find((path) => path.includes('/libc.so'))!
  for (const name of ['librt.so.1', 'libdl.so.2', 'libutil.so.1']) copyFile(join(dirname(libc), name), root)
}

function makeDirectories(root: string): void {
  for (const path of ['etc', 'tmp', 'usr/bin', 'usr/local/bin']) mkdirSync(join(root, path), { recursive: true })
  chmodSync(join(root, 'tmp'), 0o1777)
  symlinkSync('usr/bin', join(root, 'bin'))
  writeFileSync(join(root, 'etc/passwd'), 'root:x:0:0::/:/bin/sh\n')
  writeFileSync(join(root, 'etc/group'), 'root:x:0:\n')
  writeFileSync(join(root, 'etc/nsswitch.conf'), 'hosts: files dns\n')
}

/** What node:26-bookworm-slim adds to its base, and the settings by which this machine's npm finds its registry. */
async function addNodeAndNpm(root: string): Promise<void> {
  copyFile(process.execPath, root, '/usr/local/bin/node')
  await addLibraries(root, process.execPath)
  const npm = resolve(realpathSync(await pathOf('npm')), '../..')
  cpSync(npm, join(root, 'usr/local/lib/node_modules/npm'), { recursive: true, dereference: true })
  symlinkSync('../lib/node_modules/npm/bin/npm-cli.js', join(root, 'usr/local/bin/npm'))
  copyFile(AUTHORITIES, root)
  const lines = [
    `registry=${await npmConfig('registry')}`,
    `cafile=${AUTHORITIES}`,
    'cache=/npm-cache',
    'prefer-offline',
  ]
  mkdirSync(join(root, 'usr/local/etc'))
  writeFileSync(join(root, 'usr/local/etc/npmrc'), `${lines.join('\n')}\n`)
}

/** What the Dockerfile takes from Go's image, with this machine's proxy and caches. */
async function addGo(root: string): Promise<void> {
  const [from, to] = [await goEnv('GOROOT'), join(root, 'usr/local/go')]
  const filter = (path: string) => !/\/testdata$|_test\.go$|\/src\/cmd$/.test(path)
  for (const name of ['VERSION', 'bin', 'lib', 'pkg', 'src']) {
    cpSync(join(from, name), join(to, name), { recursive: true, dereference: true, filter })
  }
  const lines = [
    `GOPROXY=${await goEnv('GOPROXY')}`,
    'GOTOOLCHAIN=local',
    'GOCACHE=/go-cache',
    'GOMODCACHE=/go-modules',
  ]
  writeFileSync(join(to, 'go.env'), `${lines.join('\n')}\n`)
  copyFile(AUTHORITIES, root)
}

const goEnv = (name: string) => run('go', ['env', name], { cwd: join(repository, 'scripts/etcd') })
const npmConfig = async (name: string) => (await run('npm', ['config', 'get', name, '--silent'])).trim()
const pathOf = (program: string) => run('sh', ['-c', 'command -v "$0"', program])

async function addProgram(root: string, program: string, directory: string): Promise<void> {
  const path = await pathOf(program)
  copyFile(path, root, join(directory, path.split('/').at(-1)!))
  await addLibraries(root, path)
}

async function addLibraries(root: string, program: string): Promise<void> {
  for (const library of await librariesOf(program)) copyLibrary(library, root)
}

/** The image has no ld.so.cache, so its loader looks only in the standard folders. */
function copyLibrary(path: string, root: string): void {
  copyFile(path, root, /^(\/usr)?\/lib/.test(path) ? path : join('/usr/lib', basename(path)))
}

/** ldd fails for a static program, which needs none. */
async function librariesOf(program: string): Promise<string[]> {
  return (await run('sh', ['-c', 'ldd "$0" || true', program])).match(/\/\S+(?= \(0x)/g) ?? []
}

function copyFile(path: string, root: string, target = path): void {
  cpSync(realpathSync(path), join(root, target), { force: false })
}
