/** Runs the suite of recipes in sessions that `connect` opens on a peer's port. */
import { freePorts, openPeer, temporaryFolder } from '../workspace.ts'
import { wireSuite } from './wire-suite.ts'

wireSuite("connected to a peer's port", async () => {
  const [port = 0] = await freePorts(1)
  const dir = await temporaryFolder()
  await openPeer({ id: 1, dir, ensemble: 'standalone', zookeeper: { port } })
  return `zk://127.0.0.1:${String(port)}`
})
