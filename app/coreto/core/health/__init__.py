"""The state of a cluster as a client can measure it: who is down, and whether the chat works.

The prompt and the page only put this state into words, and draw no conclusions of their own. The state is found in four
steps:

    check          decides which programs to ask, and for how long
    observations   holds their replies
    assess         draws the conclusions, with the help of `links`
    state          is the result
"""
