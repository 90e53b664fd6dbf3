import { conclave } from 'conclave/fastify'
import { fastify } from 'fastify'
import { source } from './peer.ts'

const server = fastify({ return503OnClosing: false })
const join = { closeOnSignals: { drain: () => server.close() } }
await server.register(conclave, { path: '/billing', source, join })
server.conclave.schedule('report', '0 3 * * *', ({ plannedAt }) => {
  console.log('report', plannedAt.toISOString())
})
server.get('/members', () => server.conclave.members())
await server.listen({ port: Number(process.env['PORT'] ?? 3000) })
