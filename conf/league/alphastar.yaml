folder: runs/${folder_name:env.name}/league # shared by one run per player; see league.role
matchmaking: alphastar
