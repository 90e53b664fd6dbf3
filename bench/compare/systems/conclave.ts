/** Conclave as a system of the comparison: three services with embedded peers, asked over ZooKeeper's protocol. */
import { modeOf } from '../../../test/support/processes/apache-zookeeper.ts'
import { Ensemble } from '../../../test/support/processes/ensemble.ts'
import { benchLaunch, startScript } from '../../processes.ts'
import { releasedLaunch, releasedName } from './last-release.ts'
import type { System } from './system.ts'

export const conclave = systemOf(
  'Conclave',
  `Conclave on Node.js ${process.versions.node}`,
  benchLaunch,
)
export const releasedConclave = systemOf(releasedName, `Conclave ${releasedName}`, releasedLaunch)

function systemOf(name: string, about: string, launchOf: typeof releasedLaunch): System {
  return {
    name,
    about,
    found: (parent) =>
      Ensemble.start<object>({
        parent,
        launch: () => launchOf('compare/systems/conclave-peer.ts'),
        started: (member) =>
          member.ask({
            ...member.options,
            zookeeper: { port: member.clientPort, maxClientCnxns: 0 },
          }),
        leads: async ({ clientPort }) => (await modeOf(clientPort)) === 'leader',
      }),
    startLoad: () => startScript('compare/load/wire-load.ts'),
  }
}
