/** The stub as a system: its figures are the limit of the load for ZooKeeper's protocol. */
import { Ensemble } from '../../../test/support/processes/ensemble.ts'
import { benchLaunch, startScript } from '../../processes.ts'
import { stubName } from '../report/rows.ts'
import type { System } from './system.ts'

export const stub: System = {
  name: stubName,
  about:
    'stub: a server that does nothing but answer, the limit of the load for ZooKeeper’s protocol',
  found: (parent) =>
    Ensemble.start<object>({
      parent,
      count: 1,
      launch: () => benchLaunch('compare/load/wire-stub.ts'),
      started: (member) => member.ask({ port: member.clientPort }),
      leads: () => true,
    }),
  startLoad: () => startScript('compare/load/wire-load.ts'),
}
