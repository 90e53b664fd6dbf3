/** `conclave lead`: joins a leader election, and runs a program while this process is the leader. */
import type { ElectionOptions } from 'conclave/recipes'
import { defineCommand } from '../../frame/command.ts'
import { whileWaiting } from '../../frame/silence.ts'
import { aclFlag } from '../../text/znode-text.ts'
import { appFlag, resolveZnode } from './app-path.ts'
import { idFlag, layoutFlag, ownerDetails, ownId, runAndRelease } from './owned-program.ts'

export const lead = defineCommand({
  name: 'lead',
  about: 'Waits until this process is the leader, and runs a program',
  form: 'PATH',
  flags: { app: appFlag, id: idFlag, layout: layoutFlag, acl: aclFlag },
  program: 'required',
  details: ownerDetails,
  examples: [
    'lead /leaders/importer -- ./importer',
    'lead /leaders/importer --id eu-1 -- ./importer',
  ],
  async run(invocation) {
    const { flags } = invocation
    const { session, path } = await resolveZnode(invocation, 'leaders', flags)
    const { Election } = await import('conclave/recipes')
    const options = { id: ownId(flags.id), layout: flags.layout as ElectionOptions['layout'] }
    const election = new Election(session, path, options)
    const leadership = await whileWaiting(session, invocation, (signal) =>
      election.campaign({ signal }),
    )
    return runAndRelease(invocation, session, leadership)
  },
})
