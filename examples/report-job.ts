import { join } from 'conclave/recipes'

const { ENSEMBLE = 'standalone', SECRET, BACKUP } = process.env
const options = { dir: '.conclave', ensemble: ENSEMBLE, secret: SECRET, backup: BACKUP }
const app = await join(options, '/shop')

app.schedule('report', '*/5 * * * * *', ({ plannedAt }) => {
  console.log(`process ${process.pid} writes the report of ${plannedAt.toLocaleTimeString()}`)
})
