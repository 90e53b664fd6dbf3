import { share } from 'conclave'
import { join } from 'conclave/recipes'

const { ENSEMBLE = 'standalone', SECRET } = process.env
const peer = await share({ dir: '.conclave', ensemble: ENSEMBLE, secret: SECRET })
const app = await join(peer, '/shop')

app.schedule('report', '*/5 * * * * *', ({ plannedAt }) => {
  console.log(`process ${process.pid} writes the report of ${plannedAt.toLocaleTimeString()}`)
})
process.once('SIGTERM', () => void app.close().finally(() => peer.close()))
