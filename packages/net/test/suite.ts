/**
 * Tests that every transport must pass, as cases for any test runner: each lane is FIFO, links go up and
 * down in turn, a link breaks instead of losing messages, and refusals have a reason. Each case opens
 * what it needs through a harness, and rejects if a promise is broken.
 *
 * No case sleeps: it waits for events, and the timeout of the runner ends it.
 */
import { breakingCases } from './suite/breaking.ts'
import type { SuiteCase } from './suite/harness.ts'
import { identityCases } from './suite/identity.ts'
import { linkCases } from './suite/links.ts'

export type { HarnessOptions, SuiteCase, TransportHarness } from './suite/harness.ts'
export { Recorder, type Told } from './suite/recorder.ts'
export {
  parseSamplePage,
  sampleMessages,
  samplePage,
  sampleRequests,
} from './suite/sample-messages.ts'

/** All cases. A transport has to pass every one. */
export const transportSuite: readonly SuiteCase[] = [
  ...linkCases,
  ...breakingCases,
  ...identityCases,
]
