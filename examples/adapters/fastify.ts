import { conclave } from 'conclave/fastify'
import { fastify } from 'fastify'
import { source } from './peer.ts'

const server = fastify()
await server.register(conclave, { path: '/billing', source })
server.conclave.schedule('report', '0 3 * * *', ({ plannedAt }) => {
  console.log('report', plannedAt.toISOString())
})
server.get('/members', async () => ({ count: (await server.conclave.members()).length }))
await server.listen({ port: Number(process.env['PORT'] ?? 3000) })
