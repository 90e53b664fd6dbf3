/** Runs the suite of sessions on the server that `npm run suite -- compat` has started. */
import { connect } from 'conclave'
import { sessionSuite } from '../../packages/conclave/test/conformance/session-suite.ts'
import { olderZooKeeperVersion } from '../support/processes/apache-zookeeper.ts'

const servers = process.env['CONCLAVE_ZOOKEEPER'] ?? ''
const version = process.env['CONCLAVE_ZOOKEEPER_VERSION'] ?? ''

sessionSuite(
  `connected to Apache ZooKeeper ${version}`,
  () => ({ session: (request) => connect(servers, { ...request, timeoutMs: 10_000 }) }),
  version === olderZooKeeperVersion,
)
