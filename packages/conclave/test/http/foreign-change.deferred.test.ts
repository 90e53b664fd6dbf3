import { describe, expect, test } from 'vitest'
import { foreignChange } from '../../src/http/foreign-change.ts'

const problemOf = (headers: Readonly<Record<string, string>>): string | undefined =>
  foreignChange((name) => headers[name])

describe('a change', () => {
  test('is accepted from programs, and from pages of the same site', () => {
    const accepted = [
      { host: 'peer-1:9090' },
      { host: '127.0.0.1:9090', origin: 'http://127.0.0.1:9090', 'sec-fetch-site': 'same-origin' },
      { host: 'localhost:9090', origin: 'http://localhost:9090' },
      { host: '10.0.0.7:9090', origin: 'http://10.0.0.7:9090' },
      { host: '[::1]:9090', origin: 'http://[::1]:9090' },
      // A proxy with TLS may change the host.
      { host: '127.0.0.1', origin: 'https://admin.example.org', 'sec-fetch-site': 'same-origin' },
    ]

    for (const headers of accepted) expect(problemOf(headers)).toBeUndefined()
  })

  test('is refused from a page of another site, even if the browser does not name the site', () => {
    const refused = [
      { host: '10.0.0.7', origin: 'http://10.0.0.8' },
      { host: '10.0.0.7', origin: 'null' },
      { host: 'a.example.org', origin: 'https://b.example.org', 'sec-fetch-site': 'same-site' },
      { host: 'a.example.org', 'sec-fetch-site': 'cross-site' },
    ]

    for (const headers of refused) expect(problemOf(headers)).toMatch(/another site/)
  })

  test('is refused if another name may have been pointed at this machine', () => {
    const headers = { host: 'evil.example:9090', origin: 'http://evil.example:9090' }

    expect(problemOf(headers)).toMatch(/^without TLS, evil.example can be a name of another site/)
    expect(problemOf({ ...headers, 'sec-fetch-site': 'same-origin' })).toMatch(/^without TLS/)
  })
})
