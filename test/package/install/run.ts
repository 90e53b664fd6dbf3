/**
 * `npm run suite -- install`: what people get who install Conclave. Packs the repository, installs it as a tarball, by
 * its git URL and as a folder into empty projects, and uses it there as they do: with
 * `import`, `require`, TypeScript, Jest, Vitest and esbuild, and as `npx conclave serve`.
 *
 * `npm run suite -- install NAME…` runs only these of the checks at the end of this file.
 */
import assert from 'node:assert/strict'
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, posix } from 'node:path'
import { nowMs } from '../../support/processes/waiting.ts'
import { readText, root } from '../../support/source-files.ts'
import { checkBundles, checkWebpack } from './bundles.ts'
import { checkTestRunners } from './test-runners.ts'
import { checkEntries } from './entries.ts'
import { checkFreshClone } from './fresh-clone.ts'
import { checkGuide } from './guide.ts'
import { checkHosts, checkOlderHosts, newestHosts, oldestHosts } from './hosts.ts'
import { checkTypes, typeScripts } from './declarations.ts'
import { checkDashboardMounts } from './dashboard-mounts.ts'
import { checkKeyvSuite } from './keyv-suite.ts'
import { checkPackageManagers } from './package-managers.ts'
import { asCommonJs, Project, run } from './project.ts'
import { checkRecording } from './recording.ts'
import { checkReportJob } from './report-job.ts'
import { checkMissingPermissions } from './restricted.ts'
import { checkStacks } from './stacks.ts'
import { checkWithoutSdk } from './without-sdk.ts'

const scratch = mkdtempSync(join(tmpdir(), 'conclave-install-'))
const begunMs = nowMs()

function say(line: string): void {
  console.log(`${((nowMs() - begunMs) / 1_000).toFixed(1).padStart(5)} s  ${line}`)
}

interface Packed {
  readonly filename: string
  readonly unpackedSize: number
  readonly files: readonly { readonly path: string }[]
}

/** Packs the repository, and checks what is in the tarball. Returns its path. */
async function pack(): Promise<string> {
  const manifest = readText('package.json')
  const told = await run('npm', ['pack', '--json', '--pack-destination', scratch], { cwd: root })
  // The scripts that npm runs may print before it.
  const [packed] = Object.values(JSON.parse(told.slice(told.search(/^[[{]$/m))) as Packed[])
  assert.ok(packed !== undefined)
  const paths = packed.files.map((file) => file.path)
  const expected =
    /^(package\.json|LICENSE|[A-Z]+\.md|bench\/\w+\.md|(docs|examples|dist\/sources)\/.+|dist\/[\w-]+\.(cjs|cjs\.map|d\.cts))$/
  const ofSite = /^docs\/(\.|node_modules\/|dist\/|package)/
  const strange = paths.filter((path) => !expected.test(path) || ofSite.test(path))
  assert.deepEqual(strange, [], 'tests or leftovers of the build in the package')
  for (const path of [
    'README.md',
    'LICENSE',
    'dist/index.cjs',
    'dist/index.d.cts',
    'dist/worker.cjs',
    'docs/errors.md',
  ]) {
    assert.ok(paths.includes(path), `${path} is missing`)
  }
  const shipped = await run('tar', ['-xOf', join(scratch, packed.filename), 'package/package.json'])
  assert.equal(shipped, manifest, 'npm pack edits package.json')
  const mapped = paths
    .filter((path) => path.endsWith('.map'))
    .flatMap((path) => (JSON.parse(readText(path)) as { readonly sources: string[] }).sources)
    .map((source) => posix.join('dist', source))
  const sources = paths.filter((path) => path.startsWith('dist/sources/'))
  assert.deepEqual(new Set(sources), new Set(mapped), 'the sources are those that the maps name')
  say(`packed: ${paths.length} files, ${(packed.unpackedSize / 1e6).toFixed(1)} MB unpacked`)
  return join(scratch, packed.filename)
}

/** The first program of docs/zookeeper/sessions.md. */
const firstProgram = readFileSync(join(root, 'examples/first-steps.ts'), 'utf8')

/** Runs that program every way it can be loaded; and the command. */
async function checkPrograms(project: Project): Promise<void> {
  project.write('first.mjs', firstProgram)
  project.write('first.cjs', asCommonJs(firstProgram))
  const outputs = new Set<string>()
  for (const file of ['first.mjs', 'first.cjs']) outputs.add(await project.runFresh(file))
  await project.serve()
  assert.equal(outputs.size, 1, `the program prints ${[...outputs].join(' or ')}`)
  assert.notEqual([...outputs][0], '')
}

/** The files that forward to `dist`, for programs outside the repository. */
async function checkBuiltPackages(): Promise<void> {
  const project = new Project(join(scratch, 'built'))
  const entry = JSON.stringify(join(root, 'packages/conclave/dist/index.js'))
  project.write('first.mjs', firstProgram.replace("'conclave'", entry))
  assert.notEqual(await project.runFresh('first.mjs'), '')
  await run('node', [join(root, 'packages/cli/dist/main.js'), '--version'])
  say('packages/*/dist: forwards to the package')
}

async function checkTarball(tarball: string): Promise<void> {
  const project = new Project(join(scratch, 'tarball'))
  // The adapters are not made for these versions, which must not keep the package out.
  await project.install([tarball, 'node-cron@3.0.3', 'prom-client@13.2.0', 'fastify@3.29.5'])
  await checkOlderHosts(project)
  const tree = await run('npm', ['ls', '--all'], { cwd: project.folder })
  for (const name of ['level', 'msgpackr', 'croner', 'lru-cache'])
    assert.ok(tree.includes(` ${name}@`), tree)
  say('tarball: installed beside older hosts, with its four dependencies')
  // The job mostly waits for the next second.
  await Promise.all([checkPrograms(project), checkReportJob(project, ['node'])])
  say("tarball: works, and runs the README's job in three processes")
  await project.install(newestHosts)
  await Promise.all([checkHosts(project), checkEntries(project)])
  say('tarball: every entry loads, and works with the newest hosts')
  await checkStacks(project)
  say('tarball: stacks show the caller, and files that exist')
  await checkRecording(project, ['node'])
  say('tarball: encrypts all traffic with only a secret')
  await checkMissingPermissions(project)
  say('tarball: names each flag that it lacks under --permission')
  await checkWithoutSdk(project)
  say("tarball: did all that without AWS' SDK, which only s3:// asks for")
}

async function checkWithTools(tarball: string): Promise<void> {
  const project = new Project(join(scratch, 'tools'))
  const jest = ['jest@30.5.2', 'jest-environment-jsdom@30.5.2']
  await project.install([
    tarball,
    ...oldestHosts,
    ...typeScripts,
    '@types/node@26.6.13',
    ...jest,
    'webpack@5.114.6',
  ])
  await checkHosts(project)
  say('tarball: works with the oldest hosts')
  await checkTypes(project, firstProgram)
  say('tarball: its types are right')
  await checkTestRunners(project)
  say('tarball: works under Jest, Vitest and node:test')
  await checkBundles(project)
  await checkWebpack(project)
  say('tarball: works beside a bundle, and says so within one')
}

async function checkKeyv(tarball: string): Promise<void> {
  const count = await checkKeyvSuite(new Project(join(scratch, 'keyv')), tarball)
  say(`tarball: passes the ${count} tests of Keyv's suite`)
}

async function checkMounts(tarball: string): Promise<void> {
  await checkDashboardMounts(new Project(join(scratch, 'mounts')), tarball)
  say('tarball: the dashboard works in Fastify, Koa and NestJS')
}

async function checkManagers(tarball: string): Promise<void> {
  await checkPackageManagers(new Project(join(scratch, 'managers')), tarball)
  say('tarball: installs and runs with pnpm, Yarn and Bun')
}

async function checkFreshPack(): Promise<void> {
  await checkFreshClone(new Project(join(scratch, 'fresh')))
  say('a fresh clone: packs the same build with the build tools alone')
}

async function checkInstalled(name: string, what: string): Promise<void> {
  const project = new Project(join(scratch, name))
  await project.install([what])
  say(`${name}: installed`)
  await checkPrograms(project)
  say(`${name}: works`)
}

type Check = (tarball: string) => Promise<void>

/** The checks of one lane run one after the other. The git URL needs as much of the machine as all else. */
const lanes: readonly Readonly<Record<string, Check>>[] = [
  { tarball: (tarball) => checkTarball(tarball).then(checkBuiltPackages), keyv: checkKeyv },
  {
    guide: (tarball) =>
      checkGuide(join(scratch, 'guide'), tarball).then(() => say('tarball: the guide works')),
    'fresh-clone': checkFreshPack,
  },
  { tools: checkWithTools, mounts: checkMounts, managers: checkManagers },
  {
    git: () => checkInstalled('git', `git+file://${root}`),
    folder: () => checkInstalled('folder', root),
  },
]

try {
  const names = lanes.flatMap((lane) => Object.keys(lane))
  const wanted = process.argv.slice(2)
  const unknown = wanted.find((name) => !names.includes(name))
  assert.equal(unknown, undefined, `there is no check ${unknown}: choose ${names.join(', ')}`)
  const tarball = await pack()
  const runs = lanes.map(async (lane) => {
    for (const [name, check] of Object.entries(lane))
      if (wanted.length === 0 || wanted.includes(name)) await check(tarball)
  })
  for (const one of await Promise.allSettled(runs)) if (one.status === 'rejected') throw one.reason
} finally {
  rmSync(scratch, { recursive: true, force: true, maxRetries: 5 })
}
