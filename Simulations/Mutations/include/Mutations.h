#pragma once

// This target declares nothing. Linking it turns the mutation switches on.
