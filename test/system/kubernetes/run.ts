/**
 * `node test/system/kubernetes/run.ts [--registry] [EVENT…]`: the manifests of examples/deploy on a real control plane. It needs root,
 * and the programs that `.ci/run kubernetes` installs. The cluster has its own namespaces, without a route to anywhere else.
 * With `--registry` it judges a counter under kubernetes.yaml, and otherwise it runs every manifest and documented command.
 */
import { spawnSync } from 'node:child_process'
import { chmodSync, mkdirSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import sdk from '@aws-sdk/client-s3/package.json' with { type: 'json' }
import { events as operatorEvents } from './events.ts'
import { events as registryEvents } from './registry/events.ts'
import { checkout, logFolder, shell } from './shell.ts'

const options = { registry: { type: 'boolean' } } as const
const { values, positionals: wanted } = parseArgs({ options, allowPositionals: true })
const events = values.registry ? registryEvents : operatorEvents
const main = values.registry ? 'registry/cluster-process.ts' : 'cluster-process.ts'
if (!wanted.every((name) => name in events)) {
  throw new Error(`the events are ${Object.keys(events).join(', ')}`)
}
rmSync(logFolder, { recursive: true, force: true })
mkdirSync(logFolder, { recursive: true })
console.log(`the logs are in ${logFolder}`)
const project = mkdtempSync(join(tmpdir(), 'conclave-kubernetes-'))
try {
  chmodSync(project, 0o755)
  const steps = `
    cp '${checkout}'examples/deploy/* .
    npm init --yes
    npm pack '${checkout}' --quiet
    npm install --no-audit ./conclave-*.tgz @aws-sdk/client-s3@${sdk.version}`
  await shell(steps, project)
  const isolation = ['--net', '--mount', '--pid', '--mount-proc', '--kill-child']
  const program = [`test/system/kubernetes/${main}`, project]
  const words = [...isolation, process.execPath, ...program, ...wanted]
  process.exitCode = spawnSync('unshare', words, { cwd: checkout, stdio: 'inherit' }).status ?? 1
} finally {
  rmSync(project, { recursive: true })
}
