/** Runs the suite of recipes on the server that `npm run suite -- compat` has started. */
import { wireSuite } from '../../packages/conclave/test/recipes/wire-suite.ts'

const servers = process.env['CONCLAVE_ZOOKEEPER'] ?? ''
const version = process.env['CONCLAVE_ZOOKEEPER_VERSION'] ?? ''

wireSuite(`connected to Apache ZooKeeper ${version}`, () => servers, version.startsWith('3.5.'))
