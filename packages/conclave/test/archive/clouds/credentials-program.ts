/** Writes to the object store at the URL in its argument, once for each message, and sends the outcome. For credentials.real.test.ts. */
import { sleep } from '../../../../../test/support/processes/waiting.ts'
import { archiveOption } from '../../../src/archive/url/archive-options.ts'
import { openArchive } from '../../../src/archive/open-archive.ts'

const { place } = openArchive(archiveOption(process.argv[2])!)
for (;;) {
  const outcome = await place.put('key', Buffer.from('value')).then(() => 'written', String)
  process.send!(outcome)
  // The test resumes the writes. Meanwhile, no request awaits what an SDK does in the background.
  await new Promise((resolve) => process.once('message', resolve))
  await sleep(200)
}
