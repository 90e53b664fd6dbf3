import { conclave } from '../../conclave.js'

/** The dashboard has no login: put that of your application before it. */
export async function GET(request) {
  const { pages } = await conclave()
  return pages.fetch(request)
}
