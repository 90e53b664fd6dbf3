import { createHash, timingSafeEqual } from 'node:crypto'
import { dashboard } from 'conclave/dashboard'
import { conclave } from '../../conclave.js'

const digestOf = (text) => createHash('sha256').update(text).digest()

/** Admits the user `admin` with ADMIN_PASSWORD, and nobody without that variable. Use your own login instead. */
function authorize(request) {
  const { ADMIN_PASSWORD } = process.env
  if (!ADMIN_PASSWORD) return false
  const expected = `Basic ${Buffer.from(`admin:${ADMIN_PASSWORD}`).toString('base64')}`
  return timingSafeEqual(digestOf(request.headers.get('authorization') ?? ''), digestOf(expected))
}

export async function GET(request) {
  const { app } = await conclave()
  globalThis.conclavePages ??= dashboard(app.peer, { authorize })
  const response = await globalThis.conclavePages.fetch(request)
  if (response.status !== 403) return response
  const headers = { 'www-authenticate': 'Basic realm="Conclave"' }
  return new Response('Log in as admin, with ADMIN_PASSWORD.', { status: 401, headers })
}
