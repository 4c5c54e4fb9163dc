folder: runs/${folder_name:env.name}/league # shared by the runs of one game, one per player; league.role says what each is for
matchmaking: alphastar
