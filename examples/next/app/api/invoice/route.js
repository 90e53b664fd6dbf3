import { conclave } from '../../../conclave.js'

export async function POST() {
  const { app } = await conclave()
  return app.lock('invoice', ({ token }) => Response.json({ token: String(token) }))
}
