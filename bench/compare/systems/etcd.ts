/** etcd as a system of the comparison: three members with default settings, asked through its own client. */
import { execFile } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { Ensemble, type Member } from '../../../test/support/processes/ensemble.ts'
import { goProgram } from '../../../test/support/processes/go-program.ts'
import { ServiceProcess } from '../../../test/support/processes/service-process.ts'
import { until } from '../../../test/support/processes/waiting.ts'
import { requireProgram, type System } from './system.ts'

/** The module with the load, whose go.mod also names the version of the members. */
const module = fileURLToPath(new URL('../load/etcd', import.meta.url))

/** Builds the members and the load. */
export async function findEtcd(): Promise<System> {
  requireProgram('go', 'install Go 1.26 or later, which downloads and builds etcd')
  const command = await goProgram(module, 'go.etcd.io/etcd/server/v3')
  const load = await goProgram(module, '.')
  const { stdout } = await promisify(execFile)(command, ['--version'])
  const [, version = ''] = /etcd Version: (\S+)/.exec(stdout) ?? []
  return {
    name: 'etcd',
    about: `etcd ${version}, asked through its client for Go`,
    found: (parent) => found(command, parent),
    startLoad: async () =>
      new ServiceProcess({ command: [load], channel: 'lines', deadlineMs: Infinity }),
  }
}

function found(command: string, parent: string): Promise<Ensemble<object>> {
  const url = (port: number): string => `http://127.0.0.1:${String(port)}`
  return Ensemble.start<object>({
    parent,
    launch({ id, dir, address, clientPort, options }) {
      const settings = {
        name: `member-${id}`,
        'data-dir': dir,
        'listen-client-urls': url(clientPort),
        'advertise-client-urls': url(clientPort),
        'listen-peer-urls': url(address.port),
        'initial-advertise-peer-urls': url(address.port),
        'initial-cluster': options.ensemble
          .map((one) => `member-${one.id}=${url(one.port)}`)
          .join(),
        // The default, 2 GiB, is full after some minutes of writes.
        'quota-backend-bytes': String(8 * 2 ** 30),
      }
      const flags = Object.entries(settings).map(([name, value]) => `--${name}=${value}`)
      return { command: [command, ...flags], channel: 'none' }
    },
    started: (member) => until('etcd serves', () => serves(member), 300_000),
    leads: ({ clientPort }) => isLeader(clientPort),
  })
}

async function serves(member: Member<object>): Promise<boolean> {
  if (!member.isUp) throw new Error(`etcd has ended: ${await member.process.ended}`)
  return (await ask(member.clientPort, 'health'))?.['health'] === 'true'
}

async function isLeader(port: number): Promise<boolean> {
  const status = await ask(port, 'v3/maintenance/status', { method: 'POST', body: '{}' })
  const header = status?.['header'] as { readonly member_id?: string } | undefined
  return header?.member_id !== undefined && header.member_id === status?.['leader']
}

/** Returns the answer of a member over HTTP, or `undefined` if it does not serve yet. */
async function ask(
  port: number,
  path: string,
  how: RequestInit = {},
): Promise<Readonly<Record<string, unknown>> | undefined> {
  try {
    const response = await fetch(`http://127.0.0.1:${String(port)}/${path}`, how)
    return (await response.json()) as Readonly<Record<string, unknown>>
  } catch {
    return undefined
  }
}
