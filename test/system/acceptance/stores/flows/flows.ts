/** What users do at the shop of sites.ts. Each request waits for the previous answer, and goes to the next replica. */
import { isDeepStrictEqual } from 'node:util'

class Browser {
  readonly #ports: readonly number[]
  #turn: number
  #cookie = ''

  constructor(ports: readonly number[], turn: number) {
    this.#ports = ports
    this.#turn = turn
  }

  /** Returns the answer's JSON, or the status of a refusal. */
  async send(method: 'GET' | 'POST', path: string, token = ''): Promise<unknown> {
    const port = this.#ports[this.#turn++ % this.#ports.length]
    const response = await fetch(`http://127.0.0.1:${port}${path}`, {
      method,
      headers: { cookie: this.#cookie, 'content-type': 'application/json', 'x-csrf-token': token },
      body: method === 'POST' ? JSON.stringify({ username: 'ada', password: 'secret' }) : null,
    })
    this.#cookie = response.headers.get('set-cookie')?.split(';')[0] ?? this.#cookie
    const text = await response.text()
    return response.ok ? JSON.parse(text) : response.status
  }

  async gets(path: string, expected: unknown): Promise<boolean> {
    return isDeepStrictEqual(await this.send('GET', path), expected)
  }
}

/** Each begins with a user who has just logged in, and returns true if nothing was lost. */
const flows: Record<string, (browser: Browser) => Promise<boolean>> = {
  async 'OAuth state'(browser) {
    const state = String(await browser.send('GET', '/authorize/shop'))
    return browser.gets(`/callback/${state}`, true)
  },
  async flash(browser) {
    await browser.send('POST', '/notify')
    return (await browser.gets('/messages', ['saved'])) && browser.gets('/messages', [])
  },
  async 'CSRF token'(browser) {
    const token = String(await browser.send('GET', '/form'))
    return (await browser.send('POST', '/submit', token)) === true
  },
  async cart(browser) {
    const items = ['tea', 'milk', 'sugar']
    for (const item of items) await browser.send('POST', `/add/${item}`)
    return browser.gets('/cart/all', items)
  },
  async 'sign-out'(browser) {
    await browser.send('POST', '/logout')
    await browser.send('POST', '/add/tea')
    return browser.gets('/user', null)
  },
}

/** Runs `count` flows, the kinds by turns, and returns the names of those that have failed. */
export async function failedFlows(ports: readonly number[], count: number): Promise<string[]> {
  const kinds = Object.entries(flows)
  const numbers = Array.from({ length: count }).keys()
  const failed: string[] = []
  const lane = async (): Promise<void> => {
    for (const at of numbers) {
      const [name, flow] = kinds[at % kinds.length]!
      // Each kind begins at every replica, also if there are as many replicas as kinds.
      const browser = new Browser(ports, Math.floor(at / kinds.length))
      await browser.send('GET', '/form')
      await browser.send('POST', '/login')
      if (!(await browser.gets('/user', { name: 'ada' }))) failed.push('login')
      else if (!(await flow(browser))) failed.push(name)
    }
  }
  await Promise.all(Array.from({ length: 4 }, lane))
  return failed
}
