/** Process 1 of the namespaces that run.ts makes: starts the cluster, causes the events, and judges how they end. */
import assert from 'node:assert/strict'
import { createRegistry } from './bucket.ts'
import { documented, unusedCommands } from './commands.ts'
import { startControlPlane } from './control-plane.ts'
import { events, type Event } from './events.ts'
import { Nodes } from './nodes.ts'
import { eventually, log } from './shell.ts'
import { Workload } from './workload.ts'

const [project = '', ...wanted] = process.argv.slice(2)
process.chdir(project)
await startControlPlane()
const nodes = new Nodes()
const shop = new Workload(nodes, 'deployment', 'shop', 'probes')
const isReport = ({ text }: { text: string }): boolean => text.includes('writes the report')

async function untilJobRuns(): Promise<void> {
  await shop.settle()
  const { length } = nodes.lines
  await eventually('the job runs', () => nodes.lines.slice(length).some(isReport))
}

async function check(name: string, { cause, isCrash }: Event): Promise<void> {
  log(`event ${name}`)
  await shop.conclave('create', `/${name}`, 'before')
  const firstLine = nodes.lines.findLastIndex(isReport)
  await cause(shop)
  await untilJobRuns()

  const lines = nodes.lines.slice(firstLine)
  assert.ok((await shop.conclave('ls', '/')).includes(name), 'the data')
  const reports = lines.filter(isReport)
  const times = new Set(reports.map(({ text }) => text.split(' ').pop()))
  if (!isCrash) assert.equal(times.size, reports.length, 'no run is repeated')
  const pauses = reports.map(({ atMs }, at) => atMs - (reports[at - 1]?.atMs ?? atMs))
  const longestS = Math.round(Math.max(...pauses) / 1_000)
  console.log(`${name}: at most ${longestS} s between two runs of a job that is due every 5 s`)
}

for (let count = 0; count < 3; count += 1) await nodes.add()
await createRegistry()
await documented('apply --filename kubernetes.yaml')
await untilJobRuns()
for (const [name, event] of Object.entries(events)) {
  if (wanted.length === 0 || wanted.includes(name)) await check(name, event)
}
if (wanted.length === 0)
  assert.deepEqual([...unusedCommands], [], 'every documented command is run')
process.exit(0)
