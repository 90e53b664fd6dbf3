/** Process 1 of the namespaces that `run.ts --registry` makes: applies kubernetes.yaml, causes the events, and judges them. */
import { appendFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { build } from 'esbuild'
import { createRegistry } from '../bucket.ts'
import { documented } from '../commands.ts'
import { startControlPlane } from '../control-plane.ts'
import { Nodes } from '../nodes.ts'
import { eventually, log } from '../shell.ts'
import { Workload } from '../workload.ts'
import { events, scale, type Event } from './events.ts'
import { incrementsIn, judge } from './judge.ts'

const [project = '', ...wanted] = process.argv.slice(2)
process.chdir(project)
const counter = fileURLToPath(new URL('counter.ts', import.meta.url))
await build({
  entryPoints: [counter],
  outfile: `${project}/counter.mjs`,
  bundle: true,
  platform: 'node',
  format: 'esm',
})
appendFileSync('service.mjs', "import { keepCounting } from './counter.mjs'\nkeepCounting(app)\n")

await startControlPlane()
const nodes = new Nodes()
const shop = new Workload(nodes, 'deployment', 'shop', 'probes', true)
const lines = (): string[] => nodes.lines.map(({ text }) => text)

function untilCounted(count: number): Promise<void> {
  const { length } = nodes.lines
  return eventually('the pods count', () => incrementsIn(lines().slice(length)).length >= count)
}

async function check(name: string, { replicas, cause, isCrash }: Event): Promise<void> {
  log(`event ${name}`)
  const [first, begunMs] = [nodes.lines.length, performance.now()]
  await scale(shop, replicas)
  // This outlasts the time between two uploads, so a crash must keep some of the increments.
  if (isCrash) await untilCounted(120)
  await cause(shop)
  await untilCounted(20)
  const tookS = Math.round((performance.now() - begunMs) / 1_000)
  console.log(`${name}, ${tookS} s: ${judge(lines(), first, isCrash === true)}`)
}

for (let count = 0; count < 3; count += 1) await nodes.add()
await createRegistry()
await documented('apply --filename kubernetes.yaml')
await shop.settle()
await untilCounted(20)
for (const [name, event] of Object.entries(events)) {
  if (wanted.length === 0 || wanted.includes(name)) await check(name, event)
}
process.exit(0)
