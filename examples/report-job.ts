import { join } from 'conclave'

const app = await join({ ensemble: process.env.ENSEMBLE, secret: process.env.SECRET }, '/shop')

app.schedule('report', '*/5 * * * * *', ({ plannedAt }) => {
  console.log(`process ${process.pid} writes the report of ${plannedAt.toLocaleTimeString()}`)
})
