/** Apache ZooKeeper as a system of the comparison: three servers from Maven with default settings. */
import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import {
  apacheClassPath,
  apacheLaunch,
  modeOf,
  untilServing,
  zooKeeperVersions,
} from '../../../test/support/processes/apache-zookeeper.ts'
import { Ensemble } from '../../../test/support/processes/ensemble.ts'
import { freePorts } from '../../../test/support/processes/free-ports.ts'
import { startScript } from '../../processes.ts'
import { sessionTimeoutMs } from '../load/wire-frames.ts'
import { requireProgram, type System } from './system.ts'

const [version] = zooKeeperVersions

/** Installs the servers. */
export async function findZooKeeper(): Promise<System> {
  requireProgram('java', 'install a JDK, version 11 or later')
  requireProgram('mvn', 'install Apache Maven, which downloads the servers')
  await apacheClassPath(version)
  const { stderr } = await promisify(execFile)('java', ['-version'])
  const [, java = ''] = /"(.+)"/.exec(stderr) ?? []
  return {
    name: 'ZooKeeper',
    about: `Apache ZooKeeper ${version} on Java ${java}, with a heap of 1 GiB`,
    found,
    startLoad: () => startScript('compare/load/wire-load.ts'),
  }
}

async function found(parent: string): Promise<Ensemble<object>> {
  const electionPorts = await freePorts(3)
  const timing = {
    tickTime: 2_000,
    initLimit: 10,
    syncLimit: 5,
    maxSessionTimeout: sessionTimeoutMs,
  }
  return Ensemble.start<object>({
    parent,
    launch({ id, dir, clientPort, options }) {
      const members = options.ensemble.map(
        (one, index) =>
          [`server.${one.id}`, [one.host, one.port, electionPorts[index]].join(':')] as const,
      )
      const place = { clientPort, clientPortAddress: '127.0.0.1' }
      const settings = { ...timing, ...place, ...Object.fromEntries(members) }
      return apacheLaunch(dir, { settings, java: ['-Xmx1g'], version }, id)
    },
    started: ({ clientPort }) => untilServing(clientPort),
    leads: async ({ clientPort }) => (await modeOf(clientPort)) === 'leader',
  })
}
