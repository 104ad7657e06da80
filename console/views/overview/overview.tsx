// The home page.

import { Page } from '../../ui/layout.tsx'

export const Overview = () => <Page title="Overview" />
