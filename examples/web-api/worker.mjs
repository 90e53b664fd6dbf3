// A worker. It holds no data and has no vote, so it can stop at any time.
import { join } from 'conclave'
import { database, options } from './service.mjs'

const app = await join({ ...options, replica: false }, '/shop')

async function sendStatements() {
  const { rows } = await database.query('SELECT buyer, count(*)::int FROM orders GROUP BY buyer')
  const users = app.channels('users', { direct: true })
  for (const { buyer, count } of rows) await users.publish(buyer, { orders: count })
}

app.schedule('statements', '0 3 * * *', sendStatements, {
  retry: { attempts: 3 },
})
