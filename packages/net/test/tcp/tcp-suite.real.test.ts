import { describe, expect, onTestFinished, test } from 'vitest'
import { transportSuite } from '../suite.ts'
import { tlsOf } from '../peer-certificates.ts'
import { TcpHarness } from './tcp-harness.ts'

describe.each([
  ['TCP', null],
  ['TLS', () => tlsOf('server')],
])('the %s transport passes the suite', (_, tls) => {
  for (const { name, run } of transportSuite) {
    test(name, async () => {
      const harness = new TcpHarness(tls)
      onTestFinished(() => harness.close())

      await expect(run(harness)).resolves.toBeUndefined()
    })
  }
})
