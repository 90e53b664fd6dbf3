/** Like internal.ts, for what every command loads at its start. It imports little, so that help appears quickly. */
export { onOneLine, shellWord, unprintable } from '@conclave/core/internal'
export { editDistance } from '@conclave/runtime'
export { defaultDir } from './options/default-dir.ts'
export { inUtf8, isMisread, misreadAdvice, savedText } from './options/saved-text.ts'
export { voterFindingsOf } from './peer/monitoring/voter-findings.ts'
